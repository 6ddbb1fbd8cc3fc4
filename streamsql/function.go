package streamsql

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// Func makes the Go function f available as a scalar SQL function with a lower-case name. The names of basic functions, such as lower
// and sum, are reserved. Any other built-in function with that name is hidden, so a new one never changes what a program computes.
//
// Its parameters and its result are bool, int32, int64, float64, string, json.Number (numeric) or time.Time (timestamptz), or pointers
// to those. A nil pointer is NULL. If any other argument is NULL, so is the result, and f is not called. f may also return an error, which
// like a panic follows the error policy.
//
// f must be deterministic, even in its errors, and safe for concurrent use: it is called again to retract a row. If its results change,
// give it another name, so that a deployment asks for a backfill of the views that store them.
func Func(name string, f any) Option {
	return func(to *settings) (err error) {
		if !functionName.MatchString(name) || slices.Contains(reservedNames, name) || to.functions[name] != nil {
			return fmt.Errorf("function name %q is invalid or taken; choose another, of lower-case letters, digits and underscores", name)
		}
		to.functions[name], err = newFunction(name, reflect.ValueOf(f))
		return err
	}
}

var functionName = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)

// reservedNames must never grow, because a released program may have registered any other name.
var reservedNames = strings.Fields(`abs and avg btrim case ceil ceiling char_length character_length coalesce concat concat_ws count
	date_bin date_part date_trunc div extract floor greatest in initcap least left length like_escape lower lpad ltrim make_date max md5 min
	mod not nullif octet_length or position repeat replace reverse right round rpad rtrim sign split_part sqrt starts_with strpos substr
	substring sum timezone to_char to_timestamp trunc upper`)

var goKinds = map[reflect.Type]value.Kind{
	reflect.TypeFor[bool](): value.Bool, reflect.TypeFor[int32](): value.Int, reflect.TypeFor[int64](): value.BigInt,
	reflect.TypeFor[float64](): value.Double, reflect.TypeFor[string](): value.Text, reflect.TypeFor[json.Number](): value.Numeric,
	reflect.TypeFor[time.Time](): value.TimestampTZ,
}

func newFunction(name string, f reflect.Value) (_ *expr.Function, err error) {
	if f.Kind() != reflect.Func || f.IsNil() {
		return nil, fmt.Errorf("function %s: pass a Go function to Func", name)
	}
	t := f.Type()
	if t.NumOut() != 1 && (t.NumOut() != 2 || t.Out(1) != reflect.TypeFor[error]()) {
		return nil, fmt.Errorf("function %s has type %v; return one value, or a value and an error", name, t)
	}
	sqlType := func(t reflect.Type) value.Type {
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		kind, ok := goKinds[t]
		if !ok {
			err = fmt.Errorf("function %s: %v has no SQL type; use bool, int32, int64, float64, string, json.Number or time.Time", name, t)
		}
		return value.Type{Kind: kind}
	}
	function := &expr.Function{Name: name, Result: sqlType(t.Out(0))}
	for i := range t.NumIn() {
		function.Args = append(function.Args, sqlType(t.In(i)))
	}
	function.Eval = func(args []value.Value) (value.Value, error) {
		v, err := callGo(f, args)
		if err != nil {
			// Only the text is kept: a temporary error would make the row fail or not, depending on when it is evaluated.
			err = fmt.Errorf("function %s: %v", name, err)
		}
		return v, err
	}
	return function, err
}

func callGo(f reflect.Value, args []value.Value) (result value.Value, err error) {
	// The engine would catch a panic too, but would then discard the retraction that came with the row.
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	in := make([]reflect.Value, len(args))
	for i, arg := range args {
		switch t := f.Type().In(i); {
		case arg.IsNull() && t.Kind() != reflect.Pointer:
			return result, nil
		case arg.IsNull():
			in[i] = reflect.Zero(t)
		case t.Kind() == reflect.Pointer:
			in[i] = reflect.New(t.Elem())
			in[i].Elem().Set(reflect.ValueOf(toGo(arg)))
		default:
			in[i] = reflect.ValueOf(toGo(arg))
		}
	}
	out := f.Call(in)
	if len(out) == 2 && !out[1].IsNil() {
		return result, out[1].Interface().(error)
	}
	if v := reflect.Indirect(out[0]); v.IsValid() {
		return fromGo(v.Interface())
	}
	return result, nil
}

func toGo(v value.Value) any {
	switch v.Kind() {
	case value.Bool:
		return v.Bool()
	case value.Int:
		return int32(v.Int())
	case value.BigInt:
		return v.Int()
	case value.Double:
		return v.Float()
	case value.Numeric:
		return json.Number(v.String())
	case value.TimestampTZ:
		return time.UnixMicro(v.Micros()).UTC()
	}
	return v.Text()
}

func fromGo(v any) (value.Value, error) {
	switch v := v.(type) {
	case bool:
		return value.NewBool(v), nil
	case int32:
		return value.NewInt(v), nil
	case int64:
		return value.NewBigInt(v), nil
	case float64:
		return value.NewDouble(v), nil
	case json.Number:
		return value.Parse(value.Type{Kind: value.Numeric}, string(v))
	case time.Time:
		return value.Parse(value.Type{Kind: value.TimestampTZ}, v.UTC().Format(time.RFC3339Nano))
	}
	return value.Parse(value.Type{Kind: value.Text}, v.(string))
}
