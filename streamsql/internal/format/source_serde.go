package format

import (
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/serde"
)

// A sourceSerde only decodes. Everything that needs the registry happens in one, where the engine waits out a temporary error.
type sourceSerde[T any] struct {
	name   string
	decode func([]byte) (T, error)
}

type registeredSerde[T any] struct {
	sourceSerde[T]
	registration
}

// newSourceSerde returns a serde that prepares a subject, unless that is nil.
func newSourceSerde[T any](name string, from *subject[json.RawMessage], decode func([]byte) (T, error)) serde.Serde[T] {
	s := sourceSerde[T]{"sql-" + name, decode}
	if from == nil {
		return s
	}
	return registeredSerde[T]{s, from}
}

func (s sourceSerde[T]) Describe() string { return s.name }

func (s sourceSerde[T]) Decode(src []byte) (T, error) { return s.decode(src) }

func (s sourceSerde[T]) Append(dst []byte, _ T) ([]byte, error) {
	return dst, fmt.Errorf("the encoding %s of a SQL table can only be read; to write to the table's topic, use a Kafka producer or a "+
		"topic with another serde", s.name)
}
