package stream

import (
	"encoding"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/query/jsonview"
	"github.com/weirstream/weir/serde"
)

// A codec shows the rows of a store to those who do not have its types. It is made of functions of one type each, so that
// programs have one for every type, and not for every pair of them.
type codec struct {
	parse      func(text string) ([]byte, error)
	key, value func([]byte) (any, error)
	order      func() query.KeyOrder
}

func codecOf[K, V any](top *Topology) query.Codec {
	return codecFrom(chosen[K](top), lazyValueSerde[V](top))
}

// codecWith is the codec of rows that are encoded as a topic is.
func codecWith[K, V any](key serde.Serde[K], value serde.Serde[V]) query.Codec {
	return codecFrom(always(key), always(value))
}

func codecFrom[K, V any](key func() (serde.Serde[K], error), value func() (serde.Serde[V], error)) query.Codec {
	return codec{parse: parses(key), key: decodes(key), value: decodes(value), order: orders(key)}
}

// chosen finds a type's serde when it is needed: Use may come after the table.
func chosen[T any](top *Topology) func() (serde.Serde[T], error) {
	return func() (serde.Serde[T], error) { return serdeOf[T](top) }
}

func always[T any](s serde.Serde[T]) func() (serde.Serde[T], error) {
	return func() (serde.Serde[T], error) { return s, nil }
}

// ParseKey implements query.Codec.
func (c codec) ParseKey(text string) ([]byte, error) { return c.parse(text) }

// Key implements query.Codec.
func (c codec) Key(b []byte) (any, error) { return readable(c.key(b)) }

// Value implements query.Codec.
func (c codec) Value(b []byte) (any, error) { return readable(c.value(b)) }

// KeyOrder implements query.Codec.
func (c codec) KeyOrder() query.KeyOrder {
	if c.order == nil { // there are no keys, or they are list positions
		return query.KeyOrder{}
	}
	return c.order()
}

func orders[T any](of func() (serde.Serde[T], error)) func() query.KeyOrder {
	return func() query.KeyOrder {
		s, err := of()
		if err != nil {
			return query.KeyOrder{}
		}
		return keyOrderOf(s)
	}
}

func keyOrderOf[K any](s serde.Serde[K]) query.KeyOrder {
	return query.NewKeyOrder(reflect.TypeFor[K](), s, func(b []byte) (any, error) { return s.Decode(b) })
}

func decodes[T any](of func() (serde.Serde[T], error)) func([]byte) (any, error) {
	return func(b []byte) (any, error) {
		s, err := of()
		if err != nil {
			return nil, err
		}
		return s.Decode(b)
	}
}

func parses[T any](of func() (serde.Serde[T], error)) func(string) ([]byte, error) {
	return func(text string) ([]byte, error) {
		s, err := of()
		if err != nil {
			return nil, err
		}
		var t T
		if err := parse(text, &t); err != nil {
			return nil, err
		}
		return s.Append([]byte{}, t)
	}
}

// What a processor keeps as a value has no keys that could be asked for.
func keyless(string) ([]byte, error) {
	return nil, errors.New("only the entries of maps and lists have keys")
}

func unkeyed([]byte) (any, error) { return nil, nil }

// parsePosition is the inverse of numbered.
func parsePosition(text string) ([]byte, error) {
	n, err := strconv.ParseUint(text, 10, 64)
	return binary.BigEndian.AppendUint64(nil, n), err
}

// numbered shows the place of an element in its list.
func numbered(b []byte) (any, error) {
	if len(b) != 8 {
		return nil, fmt.Errorf("%q is no place in a list", b)
	}
	return binary.BigEndian.Uint64(b), nil
}

// parse reads what people write: text as it is, numbers in decimal, all else as JSON.
func parse(text string, into any) error {
	if b, ok := into.(*[]byte); ok {
		*b = []byte(text)
		return nil
	}
	if u, ok := into.(encoding.TextUnmarshaler); ok {
		return u.UnmarshalText([]byte(text))
	}
	v := reflect.ValueOf(into).Elem()
	if v.Kind() == reflect.String {
		v.SetString(text)
		return nil
	}
	if m, ok := reflect.TypeAssert[proto.Message](v); ok {
		if m = m.ProtoReflect().New().Interface(); protojson.Unmarshal([]byte(text), m) == nil {
			v.Set(reflect.ValueOf(m))
			return nil
		}
	}
	if err := jsonview.UnmarshalText(text, into); err != nil {
		return fmt.Errorf("%q is no %v in JSON: %w", text, v.Type(), err)
	}
	return nil
}

// readable makes of a value one that JSON shows as people would write it.
func readable(v any, err error) (any, error) {
	switch t := v.(type) {
	case []byte:
		if utf8.Valid(t) {
			return string(t), err
		}
	case proto.Message:
		return protoJSON{t}, err
	}
	return v, err
}

// protoJSON renders a message in the JSON mapping of protocol buffers.
type protoJSON struct{ message proto.Message }

func (p protoJSON) MarshalJSON() ([]byte, error) { return protojson.Marshal(p.message) }
