package describe

import (
	stdencoding "encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

// Takes says which records an app can read from a topic. Programs of older
// versions do not tell.
type Takes struct {
	Key         *Shape `json:"key,omitempty"`
	Value       *Shape `json:"value,omitempty"`
	Partitioner string `json:"partitioner"`      // murmur2, crc32, or own for a function of the program's
	Window      int    `json:"window,omitempty"` // how many bytes at the end of keys do not count for where they are placed
}

// A Shape says what the values of a topic consist of, for whoever writes records
// without the job's types. None is a type that encodes itself, or that takes
// anything.
type Shape struct {
	Kind   Kind    `json:"kind"`
	Fields []Field `json:"fields,omitempty"` // of an Object
	Items  *Shape  `json:"items,omitempty"`  // of a List or a Map, nil if they are anything
}

// A Field is one of an object's.
type Field struct {
	Name  string `json:"name"` // in the encoding
	Shape *Shape `json:"shape,omitempty"`
}

// A Kind is what a value is, whatever its size.
type Kind string

// The kinds.
const (
	Text    Kind = "text"
	Integer Kind = "integer"
	Number  Kind = "number" // with decimals
	Boolean Kind = "boolean"
	Time    Kind = "time"
	Object  Kind = "object"
	List    Kind = "list"
	Map     Kind = "map"
)

// ShapeOf describes a Go type as an encoding writes it, by the name that package
// serde gives the encoding. It knows JSON and MessagePack.
func ShapeOf(t reflect.Type, encoding string) *Shape {
	switch {
	case t == nil:
		return nil
	case encoding == "json":
		return shaper{tag: "json", own: ownJSON}.shape(t, nil)
	case strings.HasPrefix(encoding, "msgpack"):
		return shaper{tag: "msgpack", own: ownMsgpack}.shape(t, nil)
	}
	return nil
}

// A shaper knows the rules of one encoding.
type shaper struct {
	tag string // of fields
	// own says that a type encodes itself, and as what if that is known.
	own func(t reflect.Type) (as *Shape, is bool)
}

var (
	numberType = reflect.TypeFor[json.Number]()
	timeType   = reflect.TypeFor[time.Time]()
)

func ownJSON(t reflect.Type) (*Shape, bool) {
	p := reflect.PointerTo(t)
	return ownText(p, p.Implements(reflect.TypeFor[json.Unmarshaler]()))
}

func ownMsgpack(t reflect.Type) (*Shape, bool) {
	p := reflect.PointerTo(t)
	_, generated := p.MethodByName("UnmarshalMsg")
	return ownText(p, generated || p.Implements(reflect.TypeFor[msgpack.CustomDecoder]()) ||
		p.Implements(reflect.TypeFor[msgpack.Unmarshaler]()) || p.Implements(reflect.TypeFor[stdencoding.BinaryUnmarshaler]()))
}

// ownText is the answer for a type that may read text instead.
func ownText(p reflect.Type, own bool) (*Shape, bool) {
	if !own && p.Implements(reflect.TypeFor[stdencoding.TextUnmarshaler]()) {
		return &Shape{Kind: Text}, true
	}
	return nil, own
}

// shape describes t inside of the types outer.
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
	if as, own := s.own(t); own || slices.Contains(outer, t) {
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
			return nil // bytes: each encoding has a way of its own
		}
		return &Shape{Kind: List, Items: s.shape(t.Elem(), outer)}
	case reflect.Map:
		return &Shape{Kind: Map, Items: s.shape(t.Elem(), outer)}
	case reflect.Struct:
		return &Shape{Kind: Object, Fields: s.fields(t, outer)}
	}
	return nil
}

// fields lists those of a struct, with those of embedded ones between them.
func (s shaper) fields(t reflect.Type, outer []reflect.Type) (list []Field) {
	for i := range t.NumField() {
		f := t.Field(i)
		name, options, _ := strings.Cut(f.Tag.Get(s.tag), ",")
		inner := f.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		_, own := s.own(inner)
		switch {
		case name == "-" && options == "" || f.Name == "_msgpack":
		case f.Anonymous && name == "" && inner.Kind() == reflect.Struct && inner != timeType && !own:
			if !slices.Contains(outer, inner) {
				list = append(list, s.fields(inner, append(outer[:len(outer):len(outer)], inner))...)
			}
		case f.IsExported():
			if name == "" {
				name = f.Name
			}
			shape := s.shape(f.Type, outer)
			if s.tag == "json" && slices.Contains(strings.Split(options, ","), "string") {
				shape = &Shape{Kind: Text}
			}
			list = append(list, Field{name, shape})
		}
	}
	return list
}
