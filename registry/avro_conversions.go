package registry

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"
)

// timeUnits gives the unit of each temporal logical type.
var timeUnits = map[string]time.Duration{
	"date": 24 * time.Hour, "time-millis": time.Millisecond, "time-micros": time.Microsecond,
	"timestamp-millis": time.Millisecond, "timestamp-micros": time.Microsecond, "timestamp-nanos": time.Nanosecond,
	"local-timestamp-millis": time.Millisecond, "local-timestamp-micros": time.Microsecond, "local-timestamp-nanos": time.Nanosecond,
}

// A meaning groups the logical types whose values can be converted into each other.
type meaning int

const (
	noMeaning meaning = iota
	pointInTime
	timeOfDay
	decimalNumber
	uniqueID
)

func (t *avroType) meaning() meaning {
	switch {
	case strings.HasPrefix(t.logical, "time-"):
		return timeOfDay
	case timeUnits[t.logical] != 0:
		return pointInTime
	case t.logical == "decimal", t.logical == "big-decimal":
		return decimalNumber
	case t.logical == "uuid":
		return uniqueID
	}
	return noMeaning
}

func sameMeaning(w, r *avroType) bool { return w.meaning() != noMeaning && w.meaning() == r.meaning() }

var (
	durationType = reflect.TypeFor[time.Duration]()
	numberType   = reflect.TypeFor[json.Number]()
	floatTypes   = map[string]reflect.Type{"float": reflect.TypeFor[float32](), "double": reflect.TypeFor[float64]()}
)

// leaf derives the schema that reads the writer's w as the reader's r into the Go type t, which is nil for an interface.
func (a *avroResolver) leaf(w, r *avroType, t reflect.Type, path string) (avro.SchemaNode, error) {
	from, to := w.meaning(), r.meaning()
	switch {
	case w.unknown == unusableDecimal && t != nil && holdsText(t):
		return avro.SchemaNode{}, fieldErrorf(path, "the writer's decimal has no valid scale; read its unscaled value into []byte")
	case w.unknown != "" && to != noMeaning && to != uniqueID:
		return avro.SchemaNode{}, fieldErrorf(path, "the writer's logical type %q is not supported, so it cannot be read as %v", w.unknown, r)
	case from != noMeaning && to != noMeaning && from != to:
		return avro.SchemaNode{}, fieldErrorf(path, "the writer's type %v cannot be read as %v", w, r)
	case from == decimalNumber && (to == decimalNumber || converts(w, r)):
		return a.decimal(w, r, t, path)
	case w.kind == "enum" && r.kind == "string":
		if !holdsText(t) {
			return avro.SchemaNode{}, fieldErrorf(path, "the writer's type %v cannot be read into %v; use string", w, t)
		}
		return a.adopt(w, r), nil
	case from == timeOfDay && t == durationType, from == uniqueID && to == uniqueID && !sameType(w, r):
		return a.adopt(w, r), nil
	case from == to && timeUnits[w.logical] != 0:
		if !isNumber(t) || w.logical == r.logical {
			return a.adopt(w, r), nil
		}
		return a.convert(w, t, func(raw any) (any, error) { return rescale(reflect.ValueOf(raw).Int(), w.logical, r.logical) }), nil
	case (w.kind == "int" || w.kind == "long") && (r.kind == "float" || w.kind == "long" && r.kind == "double"):
		if t == nil {
			t = floatTypes[r.kind]
		}
		if isNumber(t) {
			return a.convert(w, t, func(raw any) (any, error) { return reflect.ValueOf(raw).Int(), nil }), nil
		}
	case w.kind == "double" && isKind(t, reflect.Float32):
		return a.convert(w, t, func(raw any) (any, error) { return raw, checkFloat32(raw.(float64)) }), nil
	}
	return a.copyType(r), nil
}

// adopt returns the writer's type, for Go types such as time.Time and big.Rat that have no unit of their own.
func (a *avroResolver) adopt(w, r *avroType) avro.SchemaNode {
	if w.name != r.name || w.kind != r.kind || w.logical != r.logical || w.node.Scale != r.node.Scale ||
		w.node.Precision != r.node.Precision || !r.node.OkLogicalType() || r.completed {
		a.adapted = true
	}
	out := w.leaf()
	if w.name != "" {
		out.Name, out.Aliases = a.newName(), []string{w.name}
	}
	return out
}

// convert returns the writer's type with a conversion of its raw values. f returns an int64, a float64 or a t.
func (a *avroResolver) convert(w *avroType, t reflect.Type, f func(raw any) (any, error)) avro.SchemaNode {
	out := a.adopt(w, w)
	out.LogicalType, out.Precision, out.Scale = a.newName(), 0, 0
	a.adapted = true
	a.options = append(a.options, avro.CustomType{LogicalType: out.LogicalType, Decode: func(raw any, _ *avro.SchemaNode) (any, error) {
		v, err := f(raw)
		if err != nil {
			return nil, err
		}
		if n, ok := v.(int64); ok {
			return exactNumber(n, t)
		}
		return reflect.ValueOf(v).Convert(t).Interface(), nil
	}})
	return out
}

func isNumber(t reflect.Type) bool {
	return t != nil && (t == numberType || t.Kind() >= reflect.Int && t.Kind() <= reflect.Float64)
}

// rescale converts n from the unit of one temporal logical type to that of another.
func rescale(n int64, from, to string) (int64, error) {
	if divisor := int64(timeUnits[to] / timeUnits[from]); divisor > 1 {
		if n%divisor != 0 {
			return 0, fmt.Errorf("the %s value %d is not a whole %s value, so converting it would lose precision; "+
				"use time.Time or time.Duration for the field", from, n, to)
		}
		return n / divisor, nil
	}
	factor := int64(timeUnits[from] / timeUnits[to])
	if n > math.MaxInt64/factor || n < math.MinInt64/factor {
		return 0, fmt.Errorf("the %s value %d overflows %s", from, n, to)
	}
	return n * factor, nil
}

// exactNumber converts n to the numeric Go type t.
func exactNumber(n int64, t reflect.Type) (any, error) {
	if t == numberType {
		return json.Number(strconv.FormatInt(n, 10)), nil
	}
	v := reflect.ValueOf(n).Convert(t)
	if v.CanInt() && v.Int() == n || v.CanUint() && n >= 0 && v.Uint() == uint64(n) ||
		v.CanFloat() && v.Float() < math.MaxInt64 && int64(v.Float()) == n {
		return v.Interface(), nil
	}
	return nil, fmt.Errorf("%v cannot hold the value %d exactly", t, n)
}

// checkFloat32 returns an error unless f keeps its binary value or its decimal digits as a float32.
func checkFloat32(f float64) error {
	narrow := float64(float32(f))
	if narrow == f || math.IsNaN(f) || strconv.FormatFloat(narrow, 'e', -1, 32) == strconv.FormatFloat(f, 'e', -1, 64) {
		return nil
	}
	return fmt.Errorf("a 32-bit float cannot hold the value %v exactly", f)
}
