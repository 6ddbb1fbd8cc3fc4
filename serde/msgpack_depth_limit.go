package serde

import (
	"fmt"
	"reflect"
)

// checkDepth returns an error if v is nested deeper than Decode accepts. This catches cyclic values, which would
// overflow the encoder's stack. It is called only for recursive types, and descends only into the types in parts.
func checkDepth(v reflect.Value, parts map[reflect.Type]bool, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("the value is nested deeper than %d levels or contains a reference cycle", maxDepth)
	}
	if !parts[v.Type()] {
		return nil
	}
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			return checkDepth(v.Elem(), parts, depth)
		}
	case reflect.Slice, reflect.Array:
		if !parts[v.Type().Elem()] {
			return nil
		}
		for i := range v.Len() {
			if err := checkDepth(v.Index(i), parts, depth+1); err != nil {
				return err
			}
		}
	case reflect.Map:
		if !parts[v.Type().Elem()] {
			return nil
		}
		for it := v.MapRange(); it.Next(); {
			if err := checkDepth(it.Value(), parts, depth+1); err != nil {
				return err
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if err := checkDepth(v.Field(i), parts, depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}

// isFlat reports whether t is a boolean, numeric or string type.
func isFlat(t reflect.Type) bool { return t.Kind() <= reflect.Complex128 || t.Kind() == reflect.String }
