package serde

import (
	"reflect"
	"time"
)

// msgpack decodes times in the local time zone, so the same bytes could give different results on different instances.
// toUTC normalizes them after decoding.

// typesContainingTime reports which of t and its component types may contain a time.Time. Types with custom codecs are
// not inspected.
func typesContainingTime(t reflect.Type) map[reflect.Type]bool {
	holders := map[reflect.Type]bool{}
	// Iterate to a fixed point to handle recursive types.
	for size := -1; size != countTrue(holders); {
		size = countTrue(holders)
		containsTime(t, holders, map[reflect.Type]bool{})
	}
	return holders
}

func countTrue(m map[reflect.Type]bool) (n int) {
	for _, v := range m {
		if v {
			n++
		}
	}
	return n
}

func containsTime(t reflect.Type, holders, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return holders[t]
	}
	seen[t] = true
	for _, part := range componentTypes(t) {
		if containsTime(part, holders, seen) {
			holders[t] = true
		}
	}
	if t == timeType {
		holders[t] = true
	}
	return holders[t]
}

// componentTypes returns the element or field types of t that msgpack decodes itself. Map keys are excluded because
// they cannot be modified in place.
func componentTypes(t reflect.Type) (parts []reflect.Type) {
	if t.Kind() != reflect.Pointer && t.Kind() != reflect.Interface && codecOf(t).isCustom() {
		return nil
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return []reflect.Type{t.Elem()}
	case reflect.Struct:
		for i := range t.NumField() {
			if f := t.Field(i); f.PkgPath == "" || f.Anonymous {
				parts = append(parts, f.Type)
			}
		}
	}
	return parts
}

// toUTC converts all times in v, which must be addressable, to UTC.
func toUTC(v reflect.Value, holders map[reflect.Type]bool) {
	t := v.Type()
	if !holders[t] {
		return
	}
	if t == timeType {
		p := v.Addr().Interface().(*time.Time)
		*p = p.UTC()
		return
	}
	switch t.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			toUTC(v.Elem(), holders)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			toUTC(v.Index(i), holders)
		}
	case reflect.Map:
		if v.IsNil() {
			return
		}
		// Build a new map: assigning to a NaN key in place would insert a new entry, and the loop might never end.
		moved := reflect.MakeMapWithSize(t, v.Len())
		for it := v.MapRange(); it.Next(); {
			elem := reflect.New(t.Elem()).Elem()
			elem.Set(it.Value())
			toUTC(elem, holders)
			moved.SetMapIndex(it.Key(), elem)
		}
		v.Set(moved)
	case reflect.Struct:
		for i := range t.NumField() {
			if f := t.Field(i); f.PkgPath == "" || f.Anonymous {
				toUTC(v.Field(i), holders)
			}
		}
	}
}
