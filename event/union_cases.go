package event

import (
	"context"
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/data/fields"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/serde"
)

// newUnion validates the cases and indexes them by name and by type.
func newUnion[E any](cases map[string]E, up []serde.Upcaster) (*union[E], error) {
	if len(cases) == 0 {
		return nil, errors.New("there are no cases")
	}
	u := &union[E]{latest: len(up) + 1, schemas: map[string]int{}, types: map[string]reflect.Type{}, prefixes: map[reflect.Type][]byte{}}
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		t := reflect.TypeOf(cases[name])
		switch {
		case name == "" || !utf8.ValidString(name):
			return nil, fmt.Errorf("the name %q is empty or not valid UTF-8", name)
		case t == nil || indirect(t).Kind() != reflect.Struct:
			return nil, fmt.Errorf("case %q is %v; use a struct or a pointer to a struct", name, t)
		case u.prefixes[t] != nil:
			return nil, fmt.Errorf("%v has two names, one of them %q; list the type once in Union, and to rename it, "+
				"pass a serde.Upcaster that converts events with the old name", t, name)
		}
		if field := reservedField(indirect(t)); field != "" {
			return nil, fmt.Errorf("field %s of %v collides with the JSON field %q or %q that Union adds; give it another name in a json tag",
				field, t, typeField, schemaField)
		}
		if field := unencodedField(t, map[reflect.Type]bool{}); field != "" {
			return nil, fmt.Errorf("field %s is unexported, so its value would be lost"+remedy.List(
				"export it",
				`tag it json:"-"`,
			), field)
		}
		quoted, _ := json.Marshal(name) // cannot fail for a string
		prefix := fmt.Appendf(nil, "{%q:%s", typeField, quoted)
		schema := schemaOf(name, up)
		if schema > 1 {
			prefix = fmt.Appendf(prefix, ",%q:%d", schemaField, schema)
		}
		u.types[name], u.schemas[name], u.prefixes[t] = t, schema, prefix
	}
	return u, nil
}

func indirect(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// reservedField returns the name of a field into which encoding/json, which ignores case, would decode a field of Union. A
// hidden field counts, because it would collide once the conflict that hides it is resolved.
func reservedField(t reflect.Type) string {
	for _, f := range fields.JSON(t).All {
		named := f.Status == fields.Written || f.Status == fields.Hidden
		if named && (strings.EqualFold(f.Encoded, typeField) || strings.EqualFold(f.Encoded, schemaField)) {
			return f.Name
		}
	}
	return ""
}

// unencodedField returns the name of a field within t that encoding/json skips only because it is unexported.
func unencodedField(t reflect.Type, seen map[reflect.Type]bool) string {
	p := reflect.PointerTo(t)
	if seen[t] || p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[jsonv2.MarshalerTo]()) ||
		p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return ""
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return unencodedField(t.Elem(), seen)
	case reflect.Struct:
		for _, f := range fields.JSON(t).All {
			if f.Promoted() || f.Name == "_" || f.Status == fields.Ignored {
				continue
			}
			if f.Status == fields.Unexported {
				return fmt.Sprintf("%s of %v", f.Name, t)
			}
			if field := unencodedField(f.Type, seen); field != "" {
				return field
			}
		}
	}
	return ""
}

// UnionCases returns the Go type of each case. The stored-type check uses it to detect removed cases and fields.
func (u *union[E]) UnionCases() map[string]reflect.Type { return maps.Clone(u.types) }

// invalidUnion is the serde for invalid cases. It is a [serde.Preparer] so that an app fails at startup, instead of applying its
// error policy to every record.
type invalidUnion[E any] struct{ err error }

func (u invalidUnion[E]) Append(dst []byte, _ E) ([]byte, error)   { return dst, u.err }
func (u invalidUnion[E]) Decode([]byte) (v E, err error)           { return v, u.err }
func (u invalidUnion[E]) Prepare(context.Context, serde.Use) error { return u.err }
func (u invalidUnion[E]) Describe() string                         { return "(" + u.err.Error() + ")" }
