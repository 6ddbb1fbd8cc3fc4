// Package shape describes the fields of stored values, and finds the changes of a Go type that would misread stored data.
//
// JSON and MessagePack decoders skip unknown fields and leave missing ones zero, so a renamed field is lost without an error.
package shape

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/data/fields"
	"github.com/weirstream/weir/serde"
)

// A Shape is the encoded structure of a Go type. It is stored in the inventory.
type Shape struct {
	Encoding string  `json:"encoding"`         // see serde.Describe
	Kind     string  `json:"kind,omitempty"`   // empty if the structure is unknown, or the serde converts old data itself
	Fields   []Field `json:"fields,omitempty"` // see recordedFields

	// Exact is the structure that the encoding really writes, if field names conflict and Kind and Fields are wrong as a result.
	// It does not replace them, so that a release that does not know it still recognizes the type.
	Exact *Field `json:"exact,omitempty"`

	unrecorded *Field // Exact, after ForMigration
}

// A Field is a field of an object, the elements of a list or map ("[]"), or the keys of a map ("[key]").
type Field struct {
	Name      string  `json:"name"`           // as encoded
	Kind      string  `json:"kind,omitempty"` // empty if unknown: the type decodes itself, is recursive, or is nested too deeply
	Alias     string  `json:"alias,omitempty"`
	OmitEmpty bool    `json:"omitempty,omitempty"` // the zero value is not encoded
	Dropped   bool    `json:"dropped,omitempty"`   // removed from the type, but old rows may still have it
	Fields    []Field `json:"fields,omitempty"`
}

// Limits of one Shape. A type with more fields is described to a smaller depth.
const (
	maxFields = 1000
	maxDepth  = 12
)

const object = "object"

// Of returns the shape of t when encoded by the serde s. Only JSON and MessagePack shapes have fields.
func Of(t reflect.Type, s any) Shape {
	shape := Shape{Encoding: serde.Describe(s)}
	w := walker{tag: "msgpack", model: fields.MsgPack}
	switch e := shape.Encoding; {
	case fields.Upcasts(s):
		return shape
	case e == "json":
		w.tag, w.model = "json", fields.JSON
	case !strings.HasPrefix(e, "msgpack-") || !strings.Contains(e, "map"): // otherwise the encoding itself lists all kinds
		return shape
	}
	recorded := w.limited(t, s)
	shape.Kind, shape.Fields = recorded.Kind, recorded.Fields
	w.exact = true
	if exact := w.limited(t, s); len(compare("", recorded, exact)) > 0 {
		shape.Exact = &exact
	}
	return shape
}

// ForMigration returns s as the shape that a migration reads. The migration declares that the stored values have this type, so
// Compare finds nothing Uncertain in it.
func (s Shape) ForMigration() Shape {
	s.Exact, s.unrecorded = nil, s.Exact
	return s
}

// Certain returns a stored shape that is known to come from a release that records Exact. Compare finds nothing Uncertain in it.
func (s Shape) Certain() Shape {
	s.Exact = new(s.exact())
	return s
}

// SameRecorded reports whether two shapes are equal apart from Exact, which a stored shape may lack.
func SameRecorded(a, b Shape) bool { return a.Encoding == b.Encoding && a.root().equal(b.root()) }

// limited describes a whole value to the greatest depth that maxFields allows.
func (w *walker) limited(t reflect.Type, s any) (root Field) {
	for w.depth = maxDepth; ; w.depth-- {
		w.count = 0
		if root.Kind, root.Fields = w.root(t, s); w.count <= maxFields || w.depth == 1 {
			return root
		}
	}
}

// root returns the kind and the fields of a whole value. The cases of an event.Union are its fields, so that removing a case,
// or a field of one, is detected.
func (w *walker) root(t reflect.Type, s any) (kind string, list []Field) {
	u, ok := s.(interface {
		UnionCases() map[string]reflect.Type
	})
	if !ok {
		return w.walk(t, nil)
	}
	cases := u.UnionCases()
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		list = append(list, w.field(name, cases[name], nil))
	}
	return "union", list
}

// walker derives fields according to the rules of one encoding.
type walker struct {
	tag   string // struct tag key
	model func(reflect.Type) *fields.Struct
	exact bool // derive Shape.Exact instead of Shape.Fields
	depth int
	count int // fields so far
}

var (
	timeType   = reflect.TypeFor[time.Time]()
	numberType = reflect.TypeFor[json.Number]()
)

// decodesItself reports whether t has a method that the encoding calls instead of setting its fields.
func (w *walker) decodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	if p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return true
	}
	if w.tag == "json" {
		return t == numberType || p.Implements(reflect.TypeFor[json.Unmarshaler]())
	}
	return p.Implements(reflect.TypeFor[interface{ UnmarshalMsg([]byte) ([]byte, error) }]()) ||
		p.Implements(reflect.TypeFor[msgpack.CustomDecoder]()) || p.Implements(reflect.TypeFor[msgpack.Unmarshaler]()) ||
		p.Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]())
}

// walk returns the kind and the fields of t. outer lists the enclosing types.
func (w *walker) walk(t reflect.Type, outer []reflect.Type) (kind string, list []Field) {
	for i := 0; t.Kind() == reflect.Pointer && i < maxDepth; i++ { // a pointer type can be its own element
		t = t.Elem()
	}
	w.count++
	switch k := t.Kind(); {
	case t == timeType:
		return "time", nil
	case w.decodesItself(t) || slices.Contains(outer, t):
		return "", nil
	case k == reflect.String:
		return "text", nil
	case k == reflect.Bool:
		return "boolean", nil
	case k == reflect.Float32 || k == reflect.Float64:
		return "number", nil
	case k >= reflect.Int && k <= reflect.Uint64:
		return "integer", nil
	case (k == reflect.Slice || k == reflect.Array) && t.Elem().Kind() == reflect.Uint8:
		return "bytes", nil
	case len(outer) >= w.depth || w.count > maxFields:
		return "", nil
	}
	outer = append(slices.Clip(outer), t)
	switch t.Kind() {
	case reflect.Slice, reflect.Array:
		return "list", []Field{w.field("[]", t.Elem(), outer)}
	case reflect.Map:
		return "map", []Field{w.field("[key]", t.Key(), outer), w.field("[]", t.Elem(), outer)}
	case reflect.Struct:
		return w.structure(t, outer)
	}
	return "", nil
}

func (w *walker) field(name string, t reflect.Type, outer []reflect.Type) Field {
	kind, list := w.walk(t, outer)
	return Field{Name: name, Kind: kind, Fields: list}
}

// structure describes a struct. If it is encoded as an array, its fields are named by position.
func (w *walker) structure(t reflect.Type, outer []reflect.Type) (kind string, list []Field) {
	var asArray bool
	if s := w.model(t); w.exact && s.Conflict {
		list, asArray = w.writtenFields(s, outer), s.AsArray
	} else {
		options, _ := t.FieldByName("_msgpack")
		tag := options.Tag.Get(w.tag)
		list, asArray = w.recordedFields(t, outer), strings.Contains(tag, "as_array") || strings.Contains(tag, "asArray")
	}
	if !asArray {
		return object, list
	}
	for i := range list {
		list[i].Name = strconv.Itoa(i)
	}
	return fmt.Sprintf("array of %d fields", len(list)), list
}

// writtenFields lists the fields that the encoding writes for a struct.
func (w *walker) writtenFields(s *fields.Struct, outer []reflect.Type) (list []Field) {
	written := s.Written
	if !s.AsArray {
		written = s.Distinct()
	}
	for _, f := range written {
		field := w.taggedField(f.Encoded, f.Type, f.Options, outer)
		field.Alias = f.Alias
		list = append(list, field)
	}
	return list
}

func (w *walker) taggedField(name string, t reflect.Type, options fields.Options, outer []reflect.Type) Field {
	field := w.field(name, t, outer)
	field.OmitEmpty = w.omitsZero(t, options)
	if w.tag == "json" && options.Has("string") {
		field.Kind = "text"
	}
	return field
}

// omitsZero reports whether the encoder leaves out a field of type t with these tag options if it is zero. The options alone do not
// decide that: JSON ignores omitempty on structs, and MessagePack does not know omitzero. So it encodes such a field.
func (w *walker) omitsZero(t reflect.Type, options []string) (omitted bool) {
	if !slices.Contains(options, "omitempty") && !slices.Contains(options, "omitzero") {
		return false
	}
	defer func() { _ = recover() }() // a method of t has panicked on the zero value
	tag := fmt.Sprintf("%s:%q", w.tag, ","+strings.Join(options, ","))
	zero := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "F", Type: t, Tag: reflect.StructTag(tag)}})).Interface()
	marshal := msgpack.Marshal
	if w.tag == "json" {
		marshal = json.Marshal
	}
	encoded, _ := marshal(zero)
	empty, _ := marshal(struct{}{})
	return bytes.Equal(encoded, empty)
}
