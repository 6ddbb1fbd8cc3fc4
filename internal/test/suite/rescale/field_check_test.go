package rescale

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func tableOf[V any](values serde.Serde[V]) *stream.Topology {
	top := stream.New("app")
	top.Use(values)
	top.Table(stream.NewTopic("rows", serde.String, values))
	return top
}

// State stores wrap the serde of their values, which must not hide that it converts old data.
func TestUpcastAllowsRenamedFieldInStore(t *testing.T) {
	type earlier struct{ Amount int64 }
	stored := inventory.New(planOf(t, tableOf(serde.JSON[earlier]())), []int32{1}, map[string]string{"app-rows-changelog": "id"})
	problems := func(values serde.Serde[payment]) []string {
		return releasecheck.Compare(planOf(t, tableOf(values)), []int32{1}, stored, releasecheck.Facts{}).Problems
	}
	require.NotEmpty(t, problems(serde.JSON[payment]()))
	require.Empty(t, problems(serde.Upcast(serde.JSON[payment](), func([]byte) (int, error) { return 1, nil })))
}
