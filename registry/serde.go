package registry

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"

	"github.com/weirstream/weir/serde"
)

// format abstracts the differences between Avro, JSON and Protobuf.
type format[T any] interface {
	// own returns the schema used for encoding and its fully qualified record name.
	own() (schema resolvedSchema, record string, err error)
	// index returns the Protobuf message index path, or nil for other formats.
	index() []int
	// append encodes a value without the wire format header.
	append(dst []byte, v T) ([]byte, error)
	// reader returns a decoder for the writer schema w, or an error if T is incompatible with it.
	reader(w resolvedSchema) (decoder[T], error)
	// conflict explains why reader cannot read data of writer. It returns nil if it can, or if the format has no local
	// check.
	conflict(writer, reader resolvedSchema) error
}

// decoder decodes the bytes after the schema ID.
type decoder[T any] func(src []byte) (T, error)

// registered is a serde backed by a schema registry.
type registered[T any] struct {
	r        *Registry
	format   format[T]
	subject  func(u serde.Use, record string) string
	decoders decoderCache[T]
	header   atomic.Pointer[[]byte] // prefix of each encoded value; nil until the schema ID is known
}

func newSerde[T any](r *Registry, f format[T], s settings) serde.Serde[T] {
	out := &registered[T]{r: r, format: f, subject: s.subject}
	out.decoders = decoderCache[T]{limit: r.cache, load: out.loadDecoder}
	return out
}

// The Confluent wire format starts with the magic byte, followed by a 4-byte big-endian schema ID.
const magic, idEnd = 0, 5

var errUnprepared = errors.New("the schema is not registered because Prepare was not called; a wrapping serde must forward " +
	"Prepare, and code without a topology must call it through serde.PreparerOf")

// Append implements serde.Serde.
func (s *registered[T]) Append(dst []byte, v T) ([]byte, error) {
	header := s.header.Load()
	if header == nil {
		// The value is valid, so the error is marked as transient to bypass the error policy.
		return dst, serde.Temporary(fmt.Errorf("registry: cannot serialize a value of type %v: %w", reflect.TypeFor[T](), errUnprepared))
	}
	out, err := s.format.append(append(dst, *header...), v)
	if err != nil {
		return dst, err
	}
	return out, nil
}

// Decode implements serde.Serde.
func (s *registered[T]) Decode(src []byte) (v T, err error) {
	if len(src) < idEnd || src[0] != magic {
		return v, fmt.Errorf("registry: %d bytes starting with % x are not in schema registry wire format: expected magic byte "+
			"00 and a schema ID",
			len(src), src[:min(len(src), idEnd)])
	}
	id := int(binary.BigEndian.Uint32(src[1:]))
	read, err := s.decoders.get(id)
	if err != nil {
		return v, fmt.Errorf("registry: cannot load schema %d: %w", id, err)
	}
	defer func() {
		if r := recover(); r != nil { // custom unmarshalers may panic on bad input
			err = fmt.Errorf("registry: cannot decode %d bytes of schema %d as %v: panic: %v", len(src), id, reflect.TypeFor[T](), r)
		}
	}()
	if v, err = read(src[idEnd:]); err != nil {
		var none T
		return none, fmt.Errorf("registry: cannot decode %d bytes of schema %d as %v: %w", len(src), id, reflect.TypeFor[T](), err)
	}
	return v, nil
}

// Describe returns the name of the encoding for topology descriptions.
func (s *registered[T]) Describe() string {
	schema, record, _ := s.format.own()
	if record == "" {
		record = reflect.TypeFor[T]().String()
	}
	return "registry-" + schema.Type.String() + ":" + record
}

// loadDecoder fetches a writer schema and builds its decoder.
func (s *registered[T]) loadDecoder(ctx context.Context, id int) (decoder[T], error) {
	w, err := s.r.byID(ctx, id)
	if err != nil {
		return nil, err
	}
	return s.format.reader(w)
}
