// Package shape describes the fields of stored values, and finds the changes of a Go type that would misread stored data.
//
// JSON and MessagePack decoders skip unknown fields and leave missing ones zero, so a renamed field is lost without an error.
package shape

import (
	"bytes"
	"cmp"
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

	"github.com/weirstream/weir/serde"
)

// A Shape is the encoded structure of a Go type. It is stored in the inventory.
type Shape struct {
	Encoding string  `json:"encoding"`       // see serde.Describe
	Kind     string  `json:"kind,omitempty"` // empty if the structure is unknown, or the serde converts old data itself
	Fields   []Field `json:"fields,omitempty"`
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
	w := walker{tag: "msgpack"}
	switch e := shape.Encoding; {
	case strings.HasPrefix(fmt.Sprintf("%T", s), "*serde.upcast["):
		return shape
	case e == "json":
		w.tag = "json"
	case !strings.HasPrefix(e, "msgpack-") || !strings.Contains(e, "map"): // otherwise the encoding itself lists all kinds
		return shape
	}
	for w.depth = maxDepth; ; w.depth-- {
		w.count = 0
		if shape.Kind, shape.Fields = w.root(t, s); w.count <= maxFields || w.depth == 1 {
			return shape
		}
	}
}

// root returns the kind and the fields of a whole value. The cases of an event.Union are its fields, so that removing a case,
// or a field of one, is detected.
func (w *walker) root(t reflect.Type, s any) (kind string, fields []Field) {
	u, ok := s.(interface {
		UnionCases() map[string]reflect.Type
	})
	if !ok {
		return w.walk(t, nil)
	}
	cases := u.UnionCases()
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		fields = append(fields, w.field(name, cases[name], nil))
	}
	return "union", fields
}

// walker derives fields according to the rules of one encoding.
type walker struct {
	tag   string // struct tag key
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
func (w *walker) walk(t reflect.Type, outer []reflect.Type) (kind string, fields []Field) {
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
	kind, fields := w.walk(t, outer)
	return Field{Name: name, Kind: kind, Fields: fields}
}

// structure describes a struct. If it is encoded as an array, its fields are named by position.
func (w *walker) structure(t reflect.Type, outer []reflect.Type) (string, []Field) {
	fields := w.structFields(t, outer)
	options, _ := t.FieldByName("_msgpack")
	if tag := options.Tag.Get(w.tag); !strings.Contains(tag, "as_array") && !strings.Contains(tag, "asArray") {
		return object, fields
	}
	for i := range fields {
		fields[i].Name = strconv.Itoa(i)
	}
	return fmt.Sprintf("array of %d fields", len(fields)), fields
}

// structFields lists the encoded fields of a struct, with those of embedded structs in their place.
func (w *walker) structFields(t reflect.Type, outer []reflect.Type) (list []Field) {
	taken := func(f Field) bool { return slices.ContainsFunc(list, func(o Field) bool { return o.Name == f.Name }) }
	for f := range t.Fields() {
		options := strings.Split(f.Tag.Get(w.tag), ",")
		name, options := options[0], options[1:]
		if name == "-" && len(options) == 0 {
			continue
		}
		if inner, ok := w.embedded(f, name, options, outer); ok && (w.tag == "json" || !slices.ContainsFunc(inner, taken)) {
			list = append(list, slices.DeleteFunc(inner, taken)...)
			continue
		}
		if !f.IsExported() {
			continue
		}
		field := w.field(cmp.Or(name, f.Name), f.Type, outer)
		field.OmitEmpty = w.omitsZero(f.Type, options)
		for _, o := range options {
			if alias, ok := strings.CutPrefix(o, "alias:"); ok && w.tag == "msgpack" {
				field.Alias = alias
			} else if o == "string" && w.tag == "json" {
				field.Kind = "text"
			}
		}
		list = append(slices.DeleteFunc(list, func(o Field) bool { return o.Name == field.Name }), field)
	}
	return list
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

// embedded returns the fields of f, if it is an embedded struct that the encoding inlines.
func (w *walker) embedded(f reflect.StructField, name string, options []string, outer []reflect.Type) ([]Field, bool) {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	nested := w.tag == "json" && name != "" || slices.Contains(options, "noinline")
	if !f.Anonymous || nested || t.Kind() != reflect.Struct || w.decodesItself(t) || slices.Contains(outer, t) {
		return nil, false
	}
	return w.structFields(t, append(slices.Clip(outer), t)), true
}
