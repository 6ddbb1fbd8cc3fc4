package describe

import (
	stdencoding "encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/data/fields"
)

// InputFormat describes the records that an application expects in an input topic.
type InputFormat struct {
	Key         *Shape `json:"key,omitempty"`
	Value       *Shape `json:"value,omitempty"`
	Partitioner string `json:"partitioner"`      // "murmur2", "crc32", "fnv1a", or "own" for a custom partitioner
	Window      int    `json:"window,omitempty"` // number of trailing key bytes that the partitioner ignores

	Columns *Columns `json:"columns,omitempty"` // set if the value serde declares them
}

// Shape describes the structure of a key or value, so that tools can produce records without the job's Go types. A nil
// Shape means that the type has a custom encoding or accepts any value.
type Shape struct {
	Kind   Kind    `json:"kind"`
	Fields []Field `json:"fields,omitempty"` // set for an Object
	Items  *Shape  `json:"items,omitempty"`  // elements of a List or Map; nil if unconstrained
}

// Field describes one field of an object.
type Field struct {
	Name  string `json:"name"` // serialized name
	Shape *Shape `json:"shape,omitempty"`
}

// Kind is the basic type of a value, regardless of its bit width.
type Kind string

// Values of Kind.
const (
	Text    Kind = "text"
	Integer Kind = "integer"
	Number  Kind = "number" // floating point
	Boolean Kind = "boolean"
	Time    Kind = "time"
	Object  Kind = "object"
	List    Kind = "list"
	Map     Kind = "map"
)

// ShapeOf returns the serialized structure of t in the named encoding (see serde.Describe). It returns nil for
// encodings other than JSON and MessagePack.
func ShapeOf(t reflect.Type, encoding string) *Shape {
	switch {
	case t == nil:
		return nil
	case encoding == "json":
		return shaper{model: fields.JSON, quotes: true, custom: customJSON}.shape(t, nil)
	case strings.HasPrefix(encoding, "msgpack"):
		return shaper{model: fields.MsgPack, custom: customMsgpack}.shape(t, nil)
	}
	return nil
}

// shaper derives shapes according to the rules of one encoding.
type shaper struct {
	model  func(reflect.Type) *fields.Struct
	quotes bool // the tag option "string" turns a value into text
	// custom reports whether a type has a custom encoding, and returns its shape if known.
	custom func(t reflect.Type) (as *Shape, is bool)
}

var (
	numberType = reflect.TypeFor[json.Number]()
	timeType   = reflect.TypeFor[time.Time]()
)

func customJSON(t reflect.Type) (*Shape, bool) {
	p := reflect.PointerTo(t)
	return customText(p, p.Implements(reflect.TypeFor[json.Unmarshaler]()))
}

func customMsgpack(t reflect.Type) (*Shape, bool) {
	p := reflect.PointerTo(t)
	_, generated := p.MethodByName("UnmarshalMsg")
	return customText(p, generated || p.Implements(reflect.TypeFor[msgpack.CustomDecoder]()) ||
		p.Implements(reflect.TypeFor[msgpack.Unmarshaler]()) || p.Implements(reflect.TypeFor[stdencoding.BinaryUnmarshaler]()))
}

// customText completes the check for a custom encoding: a type that implements only TextUnmarshaler is Text.
func customText(p reflect.Type, own bool) (*Shape, bool) {
	if !own && p.Implements(reflect.TypeFor[stdencoding.TextUnmarshaler]()) {
		return &Shape{Kind: Text}, true
	}
	return nil, own
}

// shape returns the shape of t. outer lists the enclosing types, to stop at recursive types.
func (s shaper) shape(t reflect.Type, outer []reflect.Type) *Shape {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch t {
	case timeType:
		return &Shape{Kind: Time}
	case numberType:
		return &Shape{Kind: Number}
	}
	if as, own := s.custom(t); own || slices.Contains(outer, t) {
		return as
	}
	outer = append(outer[:len(outer):len(outer)], t)
	switch t.Kind() {
	case reflect.String:
		return &Shape{Kind: Text}
	case reflect.Bool:
		return &Shape{Kind: Boolean}
	case reflect.Float32, reflect.Float64:
		return &Shape{Kind: Number}
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return &Shape{Kind: Integer}
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 {
			return nil // the representation of bytes depends on the encoding
		}
		return &Shape{Kind: List, Items: s.shape(t.Elem(), outer)}
	case reflect.Map:
		return &Shape{Kind: Map, Items: s.shape(t.Elem(), outer)}
	case reflect.Struct:
		return &Shape{Kind: Object, Fields: s.fields(t, outer)}
	}
	return nil
}

// fields lists the fields of a struct that can be decoded.
func (s shaper) fields(t reflect.Type, outer []reflect.Type) (list []Field) {
	for _, f := range s.model(t).Distinct() {
		if !f.IsExported() && f.Type.Kind() != reflect.Struct { // embedded, and written although no decoder can set it
			continue
		}
		shape := s.shape(f.Type, outer)
		if s.quotes && f.Has("string") {
			shape = &Shape{Kind: Text}
		}
		list = append(list, Field{f.Encoded, shape})
	}
	return list
}
