package postgres

import (
	"database/sql/driver"
	"fmt"
	"reflect"

	"github.com/jackc/pgx/v5/pgtype"
)

// Array values are written here rather than by pgx, which cannot encode arrays of types that it does not know, such as
// enums and domains, and which would bypass the elements' valueRule.

// maxDimensions is PostgreSQL's limit for arrays.
const maxDimensions = 6

// isList reports whether values of Go type t stand for one dimension of an array of element.
func isList(t reflect.Type, element *dataType) bool {
	if t.Kind() != reflect.Slice && t.Kind() != reflect.Array || t.Implements(valuerType) {
		return false
	}
	return t.Elem().Kind() != reflect.Uint8 || element.Category == numberCategory && t.Elem().PkgPath() == ""
}

// elementOf returns the Go type of the elements that a field of type t provides, or nil if t is not a list.
func elementOf(t reflect.Type, element *dataType) reflect.Type {
	for t.Kind() == reflect.Pointer && t.Elem().Kind() != reflect.Pointer {
		t = t.Elem()
	}
	if !isList(t, element) {
		return nil
	}
	t = t.Elem()
	for depth := 1; depth < maxDimensions && !element.isJSON() && isList(t, element); depth++ {
		t = t.Elem()
	}
	return t
}

// appendArray appends the text form of v, a value for array type t. It returns nil for NULL.
func appendArray(buf []byte, types *pgtype.Map, t *dataType, v any) ([]byte, error) {
	list := reflect.Indirect(reflect.ValueOf(v))
	_, isValuer := v.(driver.Valuer)
	switch {
	case !list.IsValid():
	case !isValuer && isList(list.Type(), t.Element):
		if list.Kind() == reflect.Slice && list.IsNil() {
			return nil, nil
		}
		return appendList(buf, types, t.Element, list, 1)
	default:
		if array, ok := v.(pgtype.ArrayGetter); ok {
			return appendPgxArray(buf, types, t.Element, array)
		}
	}
	return types.Encode(t.OID, pgtype.TextFormatCode, v, buf)
}

func appendList(buf []byte, types *pgtype.Map, element *dataType, list reflect.Value, depth int) (_ []byte, err error) {
	nested := depth < maxDimensions && !element.isJSON() && isList(list.Type().Elem(), element)
	buf = append(buf, '{')
	for i := range list.Len() {
		if i > 0 {
			buf = append(buf, element.Delimiter...)
		}
		if nested {
			buf, err = appendList(buf, types, element, list.Index(i), depth+1)
		} else {
			buf, err = appendElement(buf, types, element, list.Index(i).Interface())
		}
		if err != nil {
			return nil, fmt.Errorf("element %d: %w", i, err)
		}
	}
	return append(buf, '}'), nil
}

// appendPgxArray appends an array with explicit dimensions, such as a pgtype.Array.
func appendPgxArray(buf []byte, types *pgtype.Map, element *dataType, array pgtype.ArrayGetter) (_ []byte, err error) {
	dimensions := array.Dimensions()
	if dimensions == nil {
		return nil, nil
	}
	if len(dimensions) == 0 || dimensions[0].Length == 0 {
		return append(buf, "{}"...), nil
	}
	for _, d := range dimensions {
		buf = fmt.Appendf(buf, "[%d:%d]", d.LowerBound, d.LowerBound+d.Length-1)
	}
	buf = append(buf, '=')
	next := 0
	var appendDimension func(rest []pgtype.ArrayDimension)
	appendDimension = func(rest []pgtype.ArrayDimension) {
		if len(rest) == 0 {
			buf, err = appendElement(buf, types, element, array.Index(next))
			next++
			return
		}
		buf = append(buf, '{')
		for i := int32(0); i < rest[0].Length && err == nil; i++ {
			if i > 0 {
				buf = append(buf, element.Delimiter...)
			}
			appendDimension(rest[1:])
		}
		buf = append(buf, '}')
	}
	appendDimension(dimensions)
	return buf, err
}

// appendElement appends one quoted element, or NULL.
func appendElement(buf []byte, types *pgtype.Map, t *dataType, v any) ([]byte, error) {
	v, err := ruleFor(t).apply(t, v)
	if err != nil {
		return nil, err
	}
	// The text is encoded into the spare capacity of buf, and is copied only if it needs escaping.
	start := len(buf) + 1
	out, err := types.Encode(t.OID, pgtype.TextFormatCode, v, append(buf, '"'))
	if err != nil || out == nil {
		return append(buf, "NULL"...), err
	}
	for i := start; i < len(out); i++ {
		if out[i] == '"' || out[i] == '\\' {
			return append(appendEscaped(out[:i], string(out[i:])), '"'), nil
		}
	}
	return append(out, '"'), nil
}

func appendEscaped(buf []byte, text string) []byte {
	for _, c := range []byte(text) {
		if c == '"' || c == '\\' {
			buf = append(buf, '\\')
		}
		buf = append(buf, c)
	}
	return buf
}
