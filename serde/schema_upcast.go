package serde

import (
	"bytes"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/data/fields"
)

// Upcaster converts an encoded event to the next schema version, including its version number. It may modify and return
// its argument.
type Upcaster func(old []byte) ([]byte, error)

// Upcast returns a serde that converts events from older schema versions while decoding, so that application code
// handles only the latest version. Its parameters are:
//
//   - now: the serde for the latest version, whose number is len(up)+1
//   - version: a function that extracts the version number from an encoded event
//   - up: the conversions, where up[0] converts version 1 to 2, up[1] converts 2 to 3, and so on
//
// Append rejects an event that does not carry the latest version number. Decode rejects unknown versions, and the error
// policy applies.
//
// Stored data is not rewritten: old events are converted on every read, and current events cost one call of version.
// Dead letters keep their original bytes and are converted when they are reprocessed. The serde cannot be used for
// state store keys.
func Upcast[T any](now Serde[T], version func([]byte) (int, error), up ...Upcaster) Serde[T] {
	return &upcast[T]{Serde: now, version: version, up: up}
}

type upcast[T any] struct {
	fields.Upcasting
	Serde[T] // of the latest version
	version  func([]byte) (int, error)
	up       []Upcaster
}

func (s *upcast[T]) Append(dst []byte, v T) (out []byte, err error) {
	if out, err = s.Serde.Append(dst, v); err != nil {
		return dst, err
	}
	if err := s.isLatest(out[len(dst):]); err != nil {
		return dst, fmt.Errorf("serde: cannot encode an event of type %v: %w", reflect.TypeFor[T](), err)
	}
	return out, nil
}

// isLatest returns an error unless the encoded event has the latest version.
func (s *upcast[T]) isLatest(event []byte) error {
	version, err := s.version(event)
	if err == nil && version != len(s.up)+1 {
		err = fmt.Errorf("the event has version %d, want %d", version, len(s.up)+1)
	}
	return err
}

func (s *upcast[T]) Decode(src []byte) (v T, err error) {
	defer recoverDecode(&err, "event", reflect.TypeFor[T](), len(src))
	version, err := s.version(src)
	if err != nil {
		return v, fmt.Errorf("serde: cannot determine the version of a %d-byte event of type %v: %w", len(src), reflect.TypeFor[T](), err)
	}
	latest := len(s.up) + 1
	if version < 1 || version > latest {
		return v, fmt.Errorf("serde: an event of type %v has version %d; this program reads versions 1 to %d",
			reflect.TypeFor[T](), version, latest)
	}
	if version == latest {
		return s.Serde.Decode(src)
	}
	src = bytes.Clone(src) // upcasters may modify their input, but Decode must not
	for ; version < latest; version++ {
		if src, err = s.up[version-1](src); err != nil {
			return v, fmt.Errorf("serde: cannot upcast an event of type %v to version %d from %d: %w", reflect.TypeFor[T](), version+1, version, err)
		}
	}
	if err := s.isLatest(src); err != nil {
		return v, fmt.Errorf("serde: upcasting an event of type %v did not produce the latest version: %w; the last upcaster must "+
			"return an event with the latest version number", reflect.TypeFor[T](), err)
	}
	return s.Serde.Decode(src)
}

// Describe returns the description of the wrapped serde, so that adding Upcast keeps existing state compatible.
func (s *upcast[T]) Describe() string { return Describe(s.Serde) }

func (s *upcast[T]) checkKey() error {
	return fmt.Errorf("serde: Upcast cannot be used for keys in state stores: different schema versions of the same key would " +
		"encode to different bytes; use Upcast only for values, and give the keys a serde without it")
}

func (s *upcast[T]) inner() any { return s.Serde }

// bind makes the serde a format, so that Lossless can wrap it.
func (s *upcast[T]) bind(variable reflect.Value) coder {
	return &upcastCoder[T]{s, variable.Addr().Interface().(*T)}
}

type upcastCoder[T any] struct {
	serde    *upcast[T]
	variable *T
}

func (c *upcastCoder[T]) append(dst []byte) ([]byte, error) { return c.serde.Append(dst, *c.variable) }

func (c *upcastCoder[T]) decode(src []byte) (err error) {
	*c.variable, err = c.serde.Decode(src)
	return err
}
