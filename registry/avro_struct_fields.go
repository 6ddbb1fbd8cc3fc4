package registry

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// A structField is a field of a Go struct as the Avro library maps it.
type structField struct {
	reflect.StructField
	avroName string
	tagged   bool
	omitZero bool
}

// avroStructFields lists the fields of a struct type, including those of embedded and inline structs. Of several fields
// with one name, a tagged field wins, and then the shallowest.
func avroStructFields(t reflect.Type) []structField {
	all := appendStructFields(nil, t, nil, nil)
	slices.SortStableFunc(all, func(a, b structField) int {
		return cmp.Or(strings.Compare(a.avroName, b.avroName), trueFirst(a.tagged, b.tagged), cmp.Compare(len(a.Index), len(b.Index)))
	})
	return slices.CompactFunc(all, func(a, b structField) bool { return a.avroName == b.avroName })
}

func appendStructFields(all []structField, t reflect.Type, index []int, outer []reflect.Type) []structField {
	if slices.Contains(outer, t) {
		return all
	}
	for i := range t.NumField() {
		f := t.Field(i)
		f.Index = append(slices.Clone(index), i)
		tag := f.Tag.Get("avro")
		options := strings.Split(tag, ",")
		name, inner := options[0], concrete(f.Type)
		inline := f.Anonymous && name == "" || slices.Contains(options[1:], "inline")
		switch {
		case tag == "-":
		case inline && inner != nil && inner.Kind() == reflect.Struct:
			all = appendStructFields(all, inner, f.Index, append(outer, t))
		case f.IsExported():
			all = append(all, structField{f, cmp.Or(name, f.Name), name != "", slices.Contains(options[1:], "omitzero")})
		}
	}
	return all
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// concrete returns t without pointers, or nil if the Go type is known only at run time.
func concrete(t reflect.Type) reflect.Type {
	const maxPointers = 10 // a pointer type can refer to itself
	for i := 0; t != nil && t.Kind() == reflect.Pointer && i < maxPointers; i++ {
		t = t.Elem()
	}
	if t == nil || t.Kind() == reflect.Interface {
		return nil
	}
	return t
}

// elementOf returns the concrete element type of a Go slice, array or map, or nil.
func elementOf(t reflect.Type) reflect.Type {
	if isKind(t, reflect.Slice, reflect.Array, reflect.Map) {
		return concrete(t.Elem())
	}
	return nil
}

func isKind(t reflect.Type, kinds ...reflect.Kind) bool {
	return t != nil && slices.Contains(kinds, t.Kind())
}

// fieldTypes returns a function that gives the concrete Go type of a record's field, and whether t has that field.
func fieldTypes(t reflect.Type) func(name string) (reflect.Type, bool) {
	if !isKind(t, reflect.Struct) {
		return func(string) (reflect.Type, bool) { return elementOf(t), true }
	}
	types := map[string]reflect.Type{}
	for _, f := range avroStructFields(t) {
		types[f.avroName] = concrete(f.Type)
	}
	return func(name string) (reflect.Type, bool) {
		field, ok := types[name]
		return field, ok
	}
}
