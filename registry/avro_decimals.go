package registry

import (
	"encoding"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"strconv"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/data/connecttype"
)

const (
	// maxConvertedDecimal bounds the bytes and the scale of a decimal that is read into a float or with UnmarshalText.
	maxConvertedDecimal = 1000
	// assumedPrecision stands in for a missing or invalid precision. Only encoding enforces it.
	assumedPrecision = 1000
	connectDecimal   = connecttype.Decimal
)

var (
	ratType             = reflect.TypeFor[big.Rat]()
	textUnmarshalerType = reflect.TypeFor[encoding.TextUnmarshaler]()
)

func implements(t, methods reflect.Type) bool {
	return t != nil && reflect.PointerTo(t).Implements(methods)
}

// holdsText reports whether the Go type t, which is nil for an interface, can be read from text.
func holdsText(t reflect.Type) bool {
	return t == nil || t.Kind() == reflect.String || implements(t, textUnmarshalerType)
}

// needsDecimalText reports whether the Avro library cannot convert between t and a decimal, so that text methods must.
func needsDecimalText(t reflect.Type) bool {
	return t != nil && t != ratType && !isKind(t, reflect.String, reflect.Float32, reflect.Float64, reflect.Slice, reflect.Array)
}

// declaresDecimal reports whether a node without a valid logical type is meant as a decimal.
func declaresDecimal(n *avro.SchemaNode) bool {
	logical := n.LogicalType
	if logical == "" {
		logical, _ = n.Props["logicalType"].(string)
	}
	return (n.Type == "bytes" || n.Type == "fixed") &&
		(logical == "decimal" || logical == invalidPrefix+"decimal" || n.Props["connect.name"] == connectDecimal)
}

// completeDecimal turns such a node into a valid decimal, because the value depends only on the scale. It returns false if
// the scale is unusable.
func completeDecimal(n *avro.SchemaNode) bool {
	parameters, _ := n.Props["connect.parameters"].(map[string]any)
	var declared any = n.Scale
	switch {
	case n.Scale != 0:
	case n.Props["scale"] != nil:
		declared = n.Props["scale"]
	case parameters["scale"] != nil, n.Props["connect.name"] == connectDecimal && n.LogicalType == "":
		declared = parameters["scale"] // Kafka Connect has no default scale
	}
	precision := assumedPrecision
	if n.Type == "fixed" {
		precision = int(min(assumedPrecision, (8*float64(n.Size)-1)*math.Log10(2)))
	}
	scale, err := strconv.Atoi(fmt.Sprint(declared))
	if err != nil || scale < 0 || scale > precision || precision < 1 {
		return false
	}
	n.LogicalType, n.Precision, n.Scale = "decimal", precision, scale
	for _, key := range []string{"logicalType", "precision", "scale"} {
		delete(n.Props, key)
	}
	return true
}

// decimal derives the schema that reads the writer's decimal w as the reader's r into the Go type t.
func (a *avroResolver) decimal(w, r *avroType, t reflect.Type, path string) (avro.SchemaNode, error) {
	if t == nil {
		t = floatTypes[r.kind]
	}
	asText := t != ratType && implements(t, textUnmarshalerType) && (r.kind == "string" || needsDecimalText(t))
	switch {
	case t == nil && r.completed: // an interface gets the type that the reader's schema has by the specification
		out := a.adopt(w, r)
		out.LogicalType, out.Precision, out.Scale = "", 0, 0
		return out, nil
	case asText, isKind(t, reflect.Float32, reflect.Float64):
		if w.logical != "decimal" || w.node.Scale > maxConvertedDecimal {
			return avro.SchemaNode{}, fieldErrorf(path, "the writer's type %v cannot be read into %v; use big.Rat", w, t)
		}
		if asText {
			return a.convert(w, t, func(raw any) (any, error) { return unmarshalDecimal(raw.([]byte), w.node.Scale, t) }), nil
		}
		return a.convert(w, t, func(raw any) (any, error) { return decimalToFloat(raw.([]byte), w.node.Scale, t.Bits()) }), nil
	case isKind(t, reflect.Slice, reflect.Array): // the unscaled number, which does not carry its scale
		if w.logical != r.logical || w.node.Scale != r.node.Scale {
			return avro.SchemaNode{}, fieldErrorf(path, "the writer's decimal has scale %d, which %v cannot represent; use big.Rat",
				w.node.Scale, t)
		}
	case needsDecimalText(t):
		return avro.SchemaNode{}, fieldErrorf(path, "a decimal cannot be read into %v; use big.Rat, string or a type with UnmarshalText", t)
	}
	return a.adopt(w, r), nil
}

// decimalToFloat converts a decimal to the float that prints as the same number.
func decimalToFloat(unscaled []byte, scale, bits int) (float64, error) {
	if len(unscaled) > maxConvertedDecimal {
		return 0, fmt.Errorf("a float cannot hold a decimal of %d bytes; use big.Rat", len(unscaled))
	}
	exact := avro.RatFromBytes(unscaled, scale)
	f, _ := exact.Float64()
	if !printsAs(f, bits, exact) {
		return 0, fmt.Errorf("float%d cannot hold the decimal %.50s exactly; use big.Rat", bits, exact.FloatString(scale))
	}
	return f, nil
}

// printsAs reports whether the shortest decimal form of a float has the value exact.
func printsAs(f float64, bits int, exact *big.Rat) bool {
	printed, ok := new(big.Rat).SetString(strconv.FormatFloat(f, 'e', -1, bits))
	return ok && printed.Cmp(exact) == 0
}

// unmarshalDecimal converts a decimal to the Go type t, which has an UnmarshalText method.
func unmarshalDecimal(unscaled []byte, scale int, t reflect.Type) (any, error) {
	if len(unscaled) > maxConvertedDecimal {
		return nil, fmt.Errorf("a decimal of %d bytes is too long for %v; use big.Rat", len(unscaled), t)
	}
	v := reflect.New(t)
	text := avro.RatFromBytes(unscaled, scale).FloatString(scale)
	if err := v.Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(text)); err != nil {
		return nil, fmt.Errorf("%v cannot hold the decimal %.50s: %w", t, text, err)
	}
	return v.Elem().Interface(), nil
}

// marshalDecimal returns the text of value as a number that the Avro library encodes as a decimal.
func marshalDecimal(value any) (any, error) {
	t := reflect.TypeOf(value)
	if !needsDecimalText(t) || !implements(t, textMarshalerType) {
		return nil, avro.ErrSkipCustomType
	}
	v := reflect.New(t) // addressable, for methods with pointer receivers
	v.Elem().Set(reflect.ValueOf(value))
	text, err := v.Interface().(encoding.TextMarshaler).MarshalText()
	return json.Number(text), err
}
