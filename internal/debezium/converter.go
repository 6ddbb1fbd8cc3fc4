package debezium

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/connecttype"
	"github.com/weirstream/weir/internal/data/fields"
)

// convert rewrites a value as the JSON that its Go type expects, so that one type can read a column before and after a migration. It
// leaves what it cannot convert as it is, for the decoder to accept or reject. The value must be valid JSON without surrounding space.
func convert(value []byte, s *schema, to reflect.Type) []byte {
	for to.Kind() == reflect.Pointer {
		to = to.Elem()
	}
	kind := to.Kind()
	switch {
	case to == reflect.TypeFor[time.Time]():
		if t, ok := s.instant(value); ok {
			return quoted(t.UTC().Format(time.RFC3339Nano))
		}
	case to == reflect.TypeFor[big.Rat]():
		if n := s.number(value); n != nil {
			return quoted(n.RatString())
		}
	case to == reflect.TypeFor[json.Number]():
		return convertScalar(value, s, to)
	case decodesItself(to), isBytes(to): // these expect Debezium's representation
	case kind == reflect.Struct, kind == reflect.Map:
		return convertObject(value, s, to)
	case kind == reflect.Slice, kind == reflect.Array:
		return convertArray(value, cmp.Or(s.Items, noSchema), to.Elem())
	default:
		return convertScalar(value, s, to)
	}
	return value
}

func convertScalar(value []byte, s *schema, to reflect.Type) []byte {
	isInteger := reflect.Int <= to.Kind() && to.Kind() <= reflect.Uint64
	isFraction := to.Kind() == reflect.Float32 || to.Kind() == reflect.Float64 || to == reflect.TypeFor[json.Number]()
	isNumber := strings.IndexByte("-0123456789", value[0]) >= 0
	switch {
	case isNumber && isFraction, isNumber && isInteger && !bytes.ContainsAny(value, ".eE"):
	case to == reflect.TypeFor[json.Number]() && value[0] == '"' && s.Name != connecttype.Decimal: // it accepts a quoted number
	case isInteger, isFraction:
		if n := s.number(value); n != nil {
			digits, _ := n.FloatPrec()
			return []byte(n.FloatString(digits))
		}
	case to.Kind() == reflect.Bool:
		if n := s.number(value); n != nil {
			return strconv.AppendBool(nil, n.Sign() != 0)
		}
	case to.Kind() == reflect.String && isNumber && s.Name == "":
		return quoted(string(value))
	}
	return value
}

func convertObject(object []byte, s *schema, to reflect.Type) []byte {
	in := jsontext.NewDecoder(bytes.NewBuffer(object), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if open, err := in.ReadToken(); err != nil || open.Kind() != '{' {
		return object
	}
	out, copied := make([]byte, 0, len(object)), 0
	for in.PeekKind() != '}' {
		token, err := in.ReadToken()
		if err != nil {
			return object
		}
		name := token.String()
		value, err := in.ReadValue()
		if err != nil {
			return object
		}
		if member := memberType(to, name); member != nil && !hasPlaceholder(value) {
			end := int(in.InputOffset())
			out = append(out, object[copied:end-len(value)]...)
			out, copied = append(out, convert(value, s.field(name), member)...), end
		}
	}
	return append(out, object[copied:]...)
}

// memberType returns the type into which encoding/json decodes a member of an object, or nil if it needs no conversion.
func memberType(object reflect.Type, name string) reflect.Type {
	if object.Kind() == reflect.Map {
		return object.Elem()
	}
	all := fields.JSON(object).Written
	i := slices.IndexFunc(all, func(f fields.Field) bool { return f.Encoded == name })
	if i < 0 {
		i = slices.IndexFunc(all, func(f fields.Field) bool { return strings.EqualFold(f.Encoded, name) })
	}
	if i < 0 || all[i].Has("string") {
		return nil
	}
	return all[i].Type
}

func convertArray(array []byte, items *schema, to reflect.Type) []byte {
	var elements []json.RawMessage
	if array[0] != '[' || json.Unmarshal(array, &elements) != nil {
		return array
	}
	out := []byte{'['}
	for i, element := range elements {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(out, convert(element, items, to)...)
	}
	return append(out, ']')
}

var unmarshalers = []reflect.Type{
	reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[jsonv2.UnmarshalerFrom](), reflect.TypeFor[encoding.TextUnmarshaler](),
}

func isBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

func decodesItself(t reflect.Type) bool {
	return slices.ContainsFunc(unmarshalers, reflect.PointerTo(t).Implements)
}

// quoted is for text that needs no escapes.
func quoted(text string) []byte { return []byte(`"` + text + `"`) }
