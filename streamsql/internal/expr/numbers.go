package expr

import (
	"cmp"
	"errors"
	"math"

	"github.com/weirstream/weir/streamsql/internal/value"
)

var (
	errOverflow  = errors.New("value out of range: overflow")
	errUnderflow = errors.New("value out of range: underflow")
)

func integer(kind value.Kind, n int64, ok bool) (value.Value, error) {
	if !ok {
		return null, value.OutOfRange(kind)
	}
	return value.CheckedInt(kind, n)
}

func (c catalog) addIntegers(kind value.Kind) {
	one, two := kinds{kind}, kinds{kind, kind}
	for name, f := range map[string]func(a, b int64) (int64, bool){"+": value.Add64, "-": value.Sub64, "*": value.Mul64} {
		c.add(name, two, kind, binary(func(a, b value.Value) (value.Value, error) {
			n, ok := f(a.Int(), b.Int())
			return integer(kind, n, ok)
		}))
	}
	c.add("/", two, kind, binary(func(a, b value.Value) (value.Value, error) {
		if b.Int() == 0 {
			return null, value.ErrDivisionByZero
		}
		return integer(kind, a.Int()/b.Int(), a.Int() != math.MinInt64 || b.Int() != -1)
	}))
	c.add("% mod", two, kind, binary(func(a, b value.Value) (value.Value, error) {
		if b.Int() == 0 {
			return null, value.ErrDivisionByZero
		}
		return value.CheckedInt(kind, a.Int()%b.Int())
	}))
	c.add("+", one, kind, identity)
	c.add("-", one, kind, unary(func(a value.Value) (value.Value, error) { return integer(kind, -a.Int(), a.Int() != math.MinInt64) }))
	c.add("abs", one, kind, unary(func(a value.Value) (value.Value, error) {
		return integer(kind, max(a.Int(), -a.Int()), a.Int() != math.MinInt64)
	}))
}

// double returns the result of an operation on a and b. It may be infinite only if one of them is.
func double(result float64, a, b value.Value) (value.Value, error) {
	if math.IsInf(result, 0) && !math.IsInf(a.Float(), 0) && !math.IsInf(b.Float(), 0) {
		return null, errOverflow
	}
	return value.NewDouble(result), nil
}

// product is double for multiplication and division, which can also underflow.
func product(result float64, a, b value.Value) (value.Value, error) {
	if result == 0 && a.Float() != 0 && b.Float() != 0 && !math.IsInf(b.Float(), 0) {
		return null, errUnderflow
	}
	return double(result, a, b)
}

func (c catalog) addDoubles() {
	const kind = value.Double
	one, two := kinds{kind}, kinds{kind, kind}
	c.add("+", two, kind, binary(func(a, b value.Value) (value.Value, error) { return double(a.Float()+b.Float(), a, b) }))
	c.add("-", two, kind, binary(func(a, b value.Value) (value.Value, error) { return double(a.Float()-b.Float(), a, b) }))
	c.add("*", two, kind, binary(func(a, b value.Value) (value.Value, error) { return product(a.Float()*b.Float(), a, b) }))
	c.add("/", two, kind, binary(func(a, b value.Value) (value.Value, error) {
		if b.Float() == 0 && !math.IsNaN(a.Float()) {
			return null, value.ErrDivisionByZero
		}
		return product(a.Float()/b.Float(), a, b)
	}))
	c.add("+", one, kind, identity)
	for names, f := range map[string]func(float64) float64{
		"abs": math.Abs, "ceil ceiling": math.Ceil, "floor": math.Floor, "round": math.RoundToEven, "trunc": math.Trunc,
		"-":    func(f float64) float64 { return -f },
		"sign": func(f float64) float64 { return float64(cmp.Compare(f, -f)) }, // 0 for NaN
	} {
		c.add(names, one, kind, total(func(a value.Value) value.Value { return value.NewDouble(f(a.Float())) }))
	}
	c.add("sqrt", one, kind, unary(func(a value.Value) (value.Value, error) {
		if a.Float() < 0 {
			return null, value.ErrNegativeRoot
		}
		return value.NewDouble(math.Sqrt(a.Float())), nil
	}))
}

func (c catalog) addNumerics() {
	const kind = value.Numeric
	one, two := kinds{kind}, kinds{kind, kind}
	c.add("+", two, kind, binary(func(a, b value.Value) (value.Value, error) { return value.CheckNumeric(value.AddNumeric(a, b)) }))
	c.add("-", two, kind, binary(func(a, b value.Value) (value.Value, error) {
		return value.CheckNumeric(value.AddNumeric(a, value.NegateNumeric(b)))
	}))
	c.add("*", two, kind, binary(value.MulNumeric))
	c.add("/", two, kind, binary(value.DivNumeric))
	c.add("% mod", two, kind, binary(value.ModNumeric))
	c.add("div", two, kind, binary(func(a, b value.Value) (value.Value, error) { return value.Quotient(a, b, 0, value.TowardZero) }))
	c.add("+", one, kind, identity)
	c.add("-", one, kind, total(value.NegateNumeric))
	c.add("sqrt", one, kind, unary(value.SqrtNumeric))
	c.add("abs", one, kind, total(func(a value.Value) value.Value {
		if a.Sign() < 0 {
			return value.NegateNumeric(a)
		}
		return a
	}))
	c.add("sign", one, kind, total(func(a value.Value) value.Value {
		if a.IsNaN() {
			return a
		}
		return value.NewNumeric(int64(a.Sign()), 0)
	}))
	for names, rule := range map[string]value.Rounding{
		"round": value.HalfUp, "trunc": value.TowardZero, "floor": value.Floor, "ceil ceiling": value.Ceiling,
	} {
		round := binary(func(a, scale value.Value) (value.Value, error) {
			return value.CheckNumeric(value.Round(a, int(scale.Int()), rule))
		})
		c.add(names, one, kind, withDefault(round, value.NewInt(0)))
		if rule == value.HalfUp || rule == value.TowardZero {
			c.add(names, kinds{kind, value.Int}, kind, round)
		}
	}
}
