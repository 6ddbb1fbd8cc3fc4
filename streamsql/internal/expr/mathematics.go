package expr

import (
	"errors"
	"math"

	"github.com/weirstream/weir/streamsql/internal/elementary"
	"github.com/weirstream/weir/streamsql/internal/value"
)

func (c catalog) addMathematics() {
	const kind = value.Double
	one, two, degree := kinds{kind}, kinds{kind, kind}, value.NewDouble(math.Pi/180)
	c.add("pi", nil, kind, func([]Eval) Eval { return constant(value.NewDouble(math.Pi)) })
	c.add("radians", one, kind, unary(func(a value.Value) (value.Value, error) { return product(a.Float()*degree.Float(), a, degree) }))
	c.add("degrees", one, kind, unary(func(a value.Value) (value.Value, error) { return product(a.Float()/degree.Float(), a, degree) }))
	c.add("exp", one, kind, unary(func(a value.Value) (value.Value, error) { return product(elementary.Exp(a.Float()), a, a) }))
	c.add("ln", one, kind, unary(logarithm))
	c.add("power pow ^", two, kind, binary(power))
	c.add("atan2", two, kind, binary(func(y, x value.Value) (value.Value, error) {
		return value.NewDouble(elementary.Atan2(y.Float(), x.Float())), nil
	}))
	for name, f := range map[string]func(float64) float64{
		"sin": elementary.Sin, "cos": elementary.Cos, "tan": elementary.Tan, "cot": func(x float64) float64 { return 1 / elementary.Tan(x) },
		"asin": elementary.Asin, "acos": elementary.Acos, "atan": elementary.Atan,
	} {
		c.add(name, one, kind, unary(func(a value.Value) (value.Value, error) {
			result := f(a.Float())
			if math.IsNaN(result) && !math.IsNaN(a.Float()) {
				return null, errors.New(name + ": input is out of range")
			}
			return value.NewDouble(result), nil
		}))
	}
	// Without these overloads, a numeric would be cast implicitly, and the result would have another type than in PostgreSQL.
	reject := func([]*Expr) (code, error) {
		return nil, errors.New("numeric arguments are not supported; cast one to double precision, as in x::float8")
	}
	c.addPrepared("exp ln", kinds{value.Numeric}, value.Numeric, reject)
	c.addPrepared("power pow ^", kinds{value.Numeric, value.Numeric}, value.Numeric, reject)
}

func logarithm(a value.Value) (value.Value, error) {
	switch {
	case a.Float() == 0:
		return null, errors.New("cannot take logarithm of zero")
	case a.Float() < 0:
		return null, errors.New("cannot take logarithm of a negative number")
	}
	return value.NewDouble(elementary.Log(a.Float())), nil
}

func power(base, exponent value.Value) (value.Value, error) {
	x, y := base.Float(), exponent.Float()
	switch {
	case x == 0 && y < 0:
		return null, errors.New("zero raised to a negative power is undefined")
	case x < 0 && math.Floor(y) < y:
		return null, errors.New("a negative number raised to a non-integer power yields a complex result")
	case math.IsInf(x, 0): // a result of 0 is no underflow
		return value.NewDouble(elementary.Pow(x, y)), nil
	}
	return product(elementary.Pow(x, y), base, exponent)
}
