package registry

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/serde"
)

// Avro returns a serde compatible with Confluent's KafkaAvroSerializer. T is a struct or a primitive type such as
// string. The schema is derived from T by [avro.SchemaFor], unless [Schema] provides one.
//
// Values written with other schema versions follow Avro schema resolution: fields match by name or alias, unknown
// fields are ignored, and missing fields take their default, as in `avro:"tip,default=0"`.
func Avro[T any](r *Registry, opts ...SerdeOption) serde.Serde[T] {
	s := settingsOf(opts)
	f := &avroFormat[T]{}
	if s.schema != "" {
		f.schema, f.invalid = avro.Parse(s.schema)
	} else {
		f.schema, f.invalid = schemaOf[T]()
	}
	if f.invalid == nil && f.schema.Root().Type == "bytes" {
		f.invalid = errors.New("a top-level bytes schema is not supported because Java's serializers encode it differently; use serde.Bytes")
	}
	if f.invalid == nil {
		f.record = nameOf(f.schema)
	}
	return newSerde(r, f, s)
}

// schemaOf derives an Avro schema from T, which need not be a struct.
func schemaOf[T any]() (*avro.Schema, error) {
	switch t := reflect.TypeFor[T](); t.Kind() {
	case reflect.Struct:
		return avro.SchemaFor[T]()
	case reflect.Pointer:
		return nil, fmt.Errorf("pointer types are not supported, because a null value is a tombstone; use %v", t.Elem())
	}
	boxed, err := avro.SchemaFor[struct{ Value T }](avro.WithName("Boxed"))
	if err != nil {
		return nil, err
	}
	return boxed.Root().Fields[0].Type.Schema()
}

// nameOf returns the fully qualified name of a schema's root type.
func nameOf(s *avro.Schema) string {
	root := s.Root()
	switch {
	case root.Name == "":
		return root.Type
	case root.Namespace == "":
		return root.Name
	}
	return root.Namespace + "." + root.Name
}

type avroFormat[T any] struct {
	schema  *avro.Schema
	record  string
	invalid error // error from parsing or deriving the schema
}

func (f *avroFormat[T]) own() (resolvedSchema, string, error) {
	if f.invalid != nil {
		return resolvedSchema{}, "", f.invalid
	}
	return resolvedSchema{Schema: sr.Schema{Type: sr.TypeAvro, Schema: f.schema.String()}}, f.record, nil
}

func (f *avroFormat[T]) index() []int { return nil }

func (f *avroFormat[T]) append(dst []byte, v T) ([]byte, error) {
	out, err := f.schema.AppendEncode(dst, &v)
	if err != nil {
		return dst, fmt.Errorf("registry: cannot encode %v as Avro: %w", reflect.TypeFor[T](), err)
	}
	return out, nil
}

func (f *avroFormat[T]) reader(w resolvedSchema) (decoder[T], error) {
	if f.invalid != nil {
		return nil, f.invalid
	}
	writer, err := parseAvro(w)
	if err != nil {
		return nil, err
	}
	resolved, err := avro.Resolve(writer, f.schema)
	if err != nil {
		return nil, err
	}
	return func(src []byte) (v T, err error) {
		rest, err := resolved.Decode(src, &v)
		if err == nil && len(rest) > 0 {
			err = fmt.Errorf("%d unexpected bytes after the value in the Avro payload", len(rest))
		}
		return v, err
	}, nil
}

func (f *avroFormat[T]) conflict(writer, reader resolvedSchema) error {
	from, err := parseAvro(writer)
	if err != nil {
		return err
	}
	to, err := parseAvro(reader)
	if err != nil {
		return err
	}
	return avro.CheckCompatibility(from, to)
}

func parseAvro(w resolvedSchema) (*avro.Schema, error) {
	if w.Type != sr.TypeAvro {
		return nil, fmt.Errorf("schema type is %v, not AVRO", w.Type)
	}
	var types avro.SchemaCache
	for _, ref := range w.refs {
		if _, err := types.Parse(ref.schema); err != nil {
			return nil, fmt.Errorf("referenced schema %s: %w", ref.name, err)
		}
	}
	return types.Parse(w.Schema.Schema)
}
