package queryservice

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/storage/inventory"
)

func TestReplacedReleaseReadsOnlyFieldsThatAreStillWritten(t *testing.T) {
	object := func(fields ...shape.Field) shape.Shape { return shape.Shape{Kind: "object", Fields: fields} }
	entry := func(s shape.Shape) inventory.Topic { return inventory.Topic{Shapes: map[string]shape.Shape{"": s}} }
	cents, note := shape.Field{Name: "Cents", Kind: "integer"}, shape.Field{Name: "Note", Kind: "string"}
	own := object(cents)
	for name, c := range map[string]struct {
		stored shape.Shape
		want   bool
	}{
		"unchanged": {own, true},
		"added":     {shape.Merge(own, object(note, cents)), true},
		"dropped":   {shape.Merge(own, object(note)), false},
		"renamed":   {shape.Merge(own, object(shape.Field{Name: "Total", Kind: "integer", Alias: "Cents"})), false},
		"migrated":  {object(note), false},
		"retyped":   {object(shape.Field{Name: "Cents", Kind: "string"}), false},
	} {
		require.Equal(t, c.want, canRead(entry(own), entry(c.stored)), name)
	}
}
