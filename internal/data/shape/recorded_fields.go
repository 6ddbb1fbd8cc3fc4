package shape

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/fields"
)

// recordedFields lists the fields of a struct for Shape.Fields, with those of embedded structs in their place.
//
// These rules are a stored format: other releases compare their result. They only
// approximate the encodings. Of several fields with one name they keep one, even if JSON writes another or none.
func (w *walker) recordedFields(t reflect.Type, outer []reflect.Type) (list []Field) {
	taken := func(f Field) bool { return slices.ContainsFunc(list, func(o Field) bool { return o.Name == f.Name }) }
	for f := range t.Fields() {
		name, options := fields.SplitTag(f.Tag.Get(w.tag))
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
		field := w.taggedField(cmp.Or(name, f.Name), f.Type, options, outer)
		for _, o := range options {
			if alias, ok := strings.CutPrefix(o, "alias:"); ok && w.tag == "msgpack" {
				field.Alias = alias
			}
		}
		list = append(slices.DeleteFunc(list, func(o Field) bool { return o.Name == field.Name }), field)
	}
	return list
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
	return w.recordedFields(t, append(slices.Clip(outer), t)), true
}
