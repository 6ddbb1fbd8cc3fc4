package registry

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/serde"
)

// format abstracts the differences between Avro, JSON and Protobuf.
type format[T any] interface {
	// own returns the schema used for encoding and its fully qualified record name.
	own() (schema resolvedSchema, record string, err error)
	// mismatch explains why T cannot be written, or read, with an explicit schema. It returns nil if it can.
	mismatch(write bool) error
	// index returns the Protobuf message index path, or nil for other formats.
	index() []int
	// append encodes a value without the wire format header.
	append(dst []byte, v T) ([]byte, error)
	// reader returns a decoder for the writer schema w, or an error if T is incompatible with it.
	reader(w resolvedSchema, check typeCheck) (decoder[T], error)
	// conflict explains why reader cannot read data of writer. It returns nil if it can, or if the format has no local
	// check.
	conflict(writer, reader resolvedSchema) error
}

// decoder decodes the bytes after the schema ID.
type decoder[T any] func(src []byte) (T, error)

// registered is a serde backed by a schema registry.
type registered[T any] struct {
	confluentHeaders
	settings
	r         *Registry
	newFormat func(explicit resolvedSchema) format[T]
	format    format[T] // without the references of an explicit schema; see resolvedFormat
	record    string
	decoders  decoderCache[T]
	encoder   atomic.Pointer[encoder[T]] // nil until the schema ID is known
	useLegacy atomic.Bool                // see chooseSchema

	mu       sync.Mutex
	resolved format[T]
	sources  []string // the subjects of the topics that the serde reads
}

type encoder[T any] struct {
	header []byte // prefix of each encoded value
	format format[T]
}

// newSerde returns a serde. The argument of newFormat has no text if the schema is to be derived from T.
func newSerde[T any](r *Registry, s settings, newFormat func(explicit resolvedSchema) format[T]) *registered[T] {
	out := &registered[T]{r: r, settings: s, newFormat: newFormat}
	out.format = newFormat(resolvedSchema{Schema: sr.Schema{Schema: s.schema}})
	own, record, _ := out.format.own()
	if out.record = record; len(s.references) > 0 {
		out.record = recordName(own.Schema)
	}
	out.decoders = decoderCache[T]{limit: r.cache, load: out.loadDecoder}
	return out
}

// resolvedFormat returns the format, for which it fetches the references of an explicit schema once.
func (s *registered[T]) resolvedFormat(ctx context.Context) (format[T], error) {
	if len(s.references) == 0 {
		return s.format, nil
	}
	if s.schema == "" {
		return nil, errors.New("the References option requires the Schema option")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.resolved == nil {
		explicit := resolvedSchema{Schema: sr.Schema{Schema: s.schema, References: slices.Clone(s.references)}}
		if err := s.r.resolveReferences(ctx, &explicit); err != nil {
			return nil, classifyStartupError(err)
		}
		s.resolved = s.newFormat(explicit)
	}
	return s.resolved, nil
}

var errUnprepared = errors.New("the schema is not registered because Prepare was not called; a serde that wraps this one must forward " +
	"Prepare to it, and code that uses the serde outside a topology must call Prepare through serde.PreparerOf")

// Append implements serde.Serde.
func (s *registered[T]) Append(dst []byte, v T) ([]byte, error) {
	e := s.encoder.Load()
	if e == nil {
		// The value is valid, so the error is marked as transient to bypass the error policy.
		return dst, serde.Temporary(fmt.Errorf("registry: cannot serialize a value of type %v: %w", reflect.TypeFor[T](), errUnprepared))
	}
	out, err := e.format.append(append(dst, e.header...), v)
	if err != nil {
		return dst, err
	}
	return out, nil
}

// Decode implements serde.Serde.
func (s *registered[T]) Decode(src []byte) (T, error) {
	v, err := s.decode(src)
	if err != nil && !isTransient(err) && hasSecondPrefix(src) {
		// A program that forwards headers, such as Kafka Streams, leaves its input's GUID on a record with a prefix of its own.
		switch v, second := s.decode(src[guidEnd:]); {
		case second == nil, isTransient(second) && !errors.Is(second, errUnknown):
			return v, second
		case isWrongType(second):
			err = second
		}
	}
	return v, err
}

// hasSecondPrefix reports whether a GUID is followed by what can be a schema ID below 2^24.
func hasSecondPrefix(src []byte) bool {
	return len(src) >= guidEnd+idEnd && src[0] == guidMagic && src[guidEnd] == idMagic && src[guidEnd+1] == 0
}

func (s *registered[T]) decode(src []byte) (v T, err error) {
	id, payload, err := cutSchemaID(src)
	if err != nil {
		return v, err
	}
	read, err := s.decoders.get(id)
	if err != nil {
		return v, fmt.Errorf("registry: cannot load schema %v: %w", id, err)
	}
	defer func() {
		if r := recover(); r != nil { // custom unmarshalers may panic on bad input
			err = decodeError(len(src), id, reflect.TypeFor[T](), fmt.Errorf("panic: %v", r))
		}
	}()
	if v, err = read(payload); err != nil {
		var none T
		return none, decodeError(len(src), id, reflect.TypeFor[T](), err)
	}
	return v, nil
}

// Describe returns the name of the encoding for topology descriptions.
func (s *registered[T]) Describe() string {
	schema, _, _ := s.format.own()
	record := s.record
	if record == "" {
		record = reflect.TypeFor[T]().String()
	}
	return "registry-" + schema.Type.String() + ":" + record
}

// loadDecoder fetches a writer schema and builds its decoder.
func (s *registered[T]) loadDecoder(ctx context.Context, id schemaID) (decoder[T], error) {
	f, err := s.resolvedFormat(ctx)
	if err != nil {
		return nil, transient(err) // the record is not at fault
	}
	s.mu.Lock()
	subjects := slices.Clone(s.sources)
	s.mu.Unlock()
	subject := ""
	if len(subjects) == 1 { // Decode does not know the topic of a record
		subject = subjects[0]
	}
	w, err := s.r.fetch(ctx, id, subject)
	if err != nil {
		return nil, err
	}
	return f.reader(w, s.typeCheck(ctx, subjects, w))
}

// typeCheck returns the check of the writer schema w, which was used in a topic with one of the given subjects.
func (s *registered[T]) typeCheck(ctx context.Context, subjects []string, w resolvedSchema) typeCheck {
	check := typeCheck{aliases: s.aliases, strict: s.strict}
	if !s.strict && !s.byRecord {
		check.onlyType = func(name string) (bool, error) { return s.r.isOnlyType(ctx, subjects, w, name) }
	}
	return check
}
