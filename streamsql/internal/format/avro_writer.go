package format

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// viewRow has no fields, so the registry's serde writes it as the schema's ID and a one-byte NULL for each column.
type viewRow struct{}

type avroWriter[T any] struct {
	*subject[viewRow]
	view  *plan.View
	rowOf func(T) (value.Row, error)
}

// AvroWriter returns the serde that registers the schema of a view, and writes its rows.
func AvroWriter[T any](v *plan.View, rowOf func(T) (value.Row, error)) serde.Serde[T] {
	open := func(r *registry.Registry) serde.Serde[viewRow] {
		return registry.Avro[viewRow](r, registry.Schema(AvroSchema(v.Topic, v.Columns)))
	}
	return avroWriter[T]{newSubject(open), v, rowOf}
}

var notInAvroName = regexp.MustCompile(`^(\d)|\W`)

// AvroSchema names the record after the topic, so that a renamed view stays compatible with its subject.
func AvroSchema(topic string, columns []value.Column) string {
	var fields []string
	for _, c := range columns {
		fields = append(fields, fmt.Sprintf(`{"name":%q,"type":%s,"default":null}`, c.Name, c.Type.AvroSchema()))
	}
	namespace := notInAvroName.ReplaceAllString(topic, "_$1")
	return fmt.Sprintf(`{"type":"record","name":"Value","namespace":%q,"fields":[%s]}`, namespace, strings.Join(fields, ","))
}

func (w avroWriter[T]) Describe() string { return "sql-avro" }

func (w avroWriter[T]) Append(dst []byte, v T) ([]byte, error) {
	row, err := w.rowOf(v)
	if err != nil {
		return dst, err
	}
	out, err := w.serde.Append(dst, viewRow{})
	if err != nil {
		return dst, err
	}
	out = out[:len(out)-len(w.view.Columns)]
	for i, c := range w.view.Columns {
		if out, err = value.AppendAvro(out, c.Type, row[i]); err != nil {
			return dst, w.view.At.Errorf("column %s: %v", c.Name, err)
		}
	}
	return out, nil
}

func (w avroWriter[T]) Decode([]byte) (v T, err error) {
	return v, errors.New("the Avro serde of a view can only encode; to read the view's topic, use CREATE TABLE or a serde of " +
		"package registry")
}
