package expr

import "github.com/weirstream/weir/streamsql/internal/value"

// The bodies of strict functions never receive NULL. All arguments are evaluated first, so a NULL does not hide another's error.
type (
	unaryFunc   = func(a value.Value) (value.Value, error)
	binaryFunc  = func(a, b value.Value) (value.Value, error)
	ternaryFunc = func(a, b, c value.Value) (value.Value, error)
)

func unary(f unaryFunc) code {
	return func(args []Eval) Eval {
		first := args[0]
		return func(row value.Row) (value.Value, error) {
			a, err := first(row)
			if err != nil || a.IsNull() {
				return null, err
			}
			return f(a)
		}
	}
}

// total is unary for a function that cannot fail.
func total(f func(value.Value) value.Value) code {
	return unary(func(a value.Value) (value.Value, error) { return f(a), nil })
}

func identity(args []Eval) Eval { return args[0] }

func binary(f binaryFunc) code { return twoArguments(f, true) }

func twoArguments(f binaryFunc, strict bool) code {
	return func(args []Eval) Eval {
		first, second := args[0], args[1]
		return func(row value.Row) (value.Value, error) {
			a, err := first(row)
			if err != nil {
				return null, err
			}
			b, err := second(row)
			if err != nil || strict && (a.IsNull() || b.IsNull()) {
				return null, err
			}
			return f(a, b)
		}
	}
}

// swapped is binary for a function that takes the arguments in the other order.
func swapped(f binaryFunc) code {
	return binary(func(a, b value.Value) (value.Value, error) { return f(b, a) })
}

func ternary(f ternaryFunc) code {
	return func(args []Eval) Eval {
		return func(row value.Row) (_ value.Value, err error) {
			var v [3]value.Value
			for i := range v {
				if v[i], err = args[i](row); err != nil {
					return null, err
				}
			}
			if v[0].IsNull() || v[1].IsNull() || v[2].IsNull() {
				return null, nil
			}
			return f(v[0], v[1], v[2])
		}
	}
}

// withDefault supplies the last argument.
func withDefault(run code, last value.Value) code {
	return func(args []Eval) Eval { return run(append(args, constant(last))) }
}
