package value

import (
	"cmp"
	"errors"
	"math"
	"math/big"
	"math/bits"
)

// PostgreSQL chooses the scale of a quotient or root so that it has about 16 significant digits.
const (
	significantDigits = 16
	maxChosenScale    = 1000
)

// Rounding is a rule for discarding digits.
type Rounding uint8

// The rules of round, trunc, floor and ceil. HalfUp rounds ties away from zero.
const (
	HalfUp Rounding = iota
	TowardZero
	Floor
	Ceiling
)

// step returns the correction of a truncated quotient, given the sign of the discarded part and whether that is at least a half.
func (r Rounding) step(sign int, half bool) int64 {
	if r == HalfUp && half || r == Floor && sign < 0 || r == Ceiling && sign > 0 {
		return int64(sign)
	}
	return 0
}

// divide returns the rounded quotient, and overwrites a.
func (r Rounding) divide(a, b *big.Int) *big.Int {
	q, rest := a.QuoRem(a, b, new(big.Int))
	step := r.step(rest.Sign()*b.Sign(), rest.Lsh(rest, 1).CmpAbs(b) >= 0)
	return q.Add(q, rest.SetInt64(step))
}

// Round returns a numeric with the given scale. A negative scale rounds before the decimal point.
func Round(v Value, scale int, rule Rounding) Value {
	scale = min(max(scale, -maxWholeDigits-1), maxScale)
	drop := v.Scale() - scale
	switch {
	case drop == 0 || !v.IsFinite():
		return v
	case drop < 0:
		return AddNumeric(v, NewNumeric(0, scale))
	case v.s == "" && scale >= 0 && drop < len(powersOfTen):
		unit := powersOfTen[drop]
		rest := v.n % unit
		return NewNumeric(v.n/unit+rule.step(cmp.Compare(rest, 0), 2*magnitude(rest) >= uint64(unit)), scale)
	}
	q := rule.divide(v.bigAt(v.Scale()), bigPowerOfTen(drop))
	if scale < 0 {
		q.Mul(q, bigPowerOfTen(-scale))
	}
	return bigNumeric(q, max(scale, 0))
}

// NegateNumeric returns -v.
func NegateNumeric(v Value) Value {
	if v.s != "" || v.n == math.MinInt64 {
		c := v.bigAt(v.Scale())
		return bigNumeric(c.Neg(c), v.Scale())
	}
	if !v.IsNaN() {
		v.n = -v.n
	}
	return v
}

// AddNumeric returns a+b. It leaves CheckNumeric to the caller, since a running sum may exceed the limit for a time.
// An integer operand counts as a numeric, and NULL as 0.
func AddNumeric(a, b Value) Value {
	switch {
	case a.x == nonFinite && b.x == nonFinite && a.n != b.n:
		return numericNaN
	case a.x == nonFinite:
		return a
	case b.x == nonFinite:
		return b
	}
	if sum, ok := Add64(a.n, b.n); ok && a.x == b.x && a.s == "" && b.s == "" {
		return NewNumeric(sum, a.Scale())
	}
	scale := max(a.Scale(), b.Scale())
	x, xOK := a.smallAt(scale)
	y, yOK := b.smallAt(scale)
	if sum, ok := Add64(x, y); ok && xOK && yOK {
		return NewNumeric(sum, scale)
	}
	c := a.bigAt(scale)
	return bigNumeric(c.Add(c, b.bigAt(scale)), scale)
}

// MulNumeric returns a*b.
func MulNumeric(a, b Value) (Value, error) {
	if !a.IsFinite() || !b.IsFinite() {
		if a.IsNaN() || b.IsNaN() || a.n == 0 || b.n == 0 {
			return numericNaN, nil
		}
		return numericInfinity(a.Sign() * b.Sign()), nil
	}
	return CheckNumeric(MulFinite(a, b))
}

// MulFinite returns a*b for finite numerics. Like AddNumeric, it leaves CheckNumeric to the caller.
func MulFinite(a, b Value) Value {
	scale := a.Scale() + b.Scale()
	if n, ok := Mul64(a.n, b.n); ok && a.s == "" && b.s == "" && scale <= maxScale {
		return NewNumeric(n, scale)
	}
	c := a.bigAt(a.Scale())
	return Round(bigNumeric(c.Mul(c, b.bigAt(b.Scale())), scale), min(scale, maxScale), HalfUp)
}

// leadingGroup returns the position and value of the first digit in base 10,000, on which PostgreSQL bases its choice of scale.
func (v Value) leadingGroup() (weight, group int) {
	if v.n == 0 {
		return 0, 0
	}
	var buf [24]byte
	digits := v.appendDigits(buf[:0])
	w, last := FloorDiv(int64(len(digits)-v.Scale()-1), 4)
	return int(w), int(decimal(string(append(digits, "000"...)[:last+1])))
}

// DivNumeric returns a/b with the scale that PostgreSQL chooses.
func DivNumeric(a, b Value) (Value, error) {
	aWeight, aGroup := a.leadingGroup()
	bWeight, bGroup := b.leadingGroup()
	weight := aWeight - bWeight
	if aGroup <= bGroup {
		weight--
	}
	return Quotient(a, b, min(max(significantDigits-4*weight, a.Scale(), b.Scale(), 0), maxChosenScale), HalfUp)
}

// Quotient returns a/b for numerics, rounded to a scale of at least 0.
func Quotient(a, b Value, scale int, rule Rounding) (Value, error) {
	switch {
	case a.IsNaN() || b.IsNaN() || !a.IsFinite() && !b.IsFinite():
		return numericNaN, nil
	case b.n == 0:
		return Value{}, ErrDivisionByZero
	case !a.IsFinite():
		return numericInfinity(a.Sign() * b.Sign()), nil
	case !b.IsFinite():
		return NewNumeric(0, 0), nil
	}
	shift := scale + b.Scale() - a.Scale()
	if a.s == "" && b.s == "" && shift >= 0 && shift < len(powersOfTen) {
		hi, lo := bits.Mul64(magnitude(a.n), uint64(powersOfTen[shift]))
		if divisor := magnitude(b.n); hi < divisor {
			if q, rest := bits.Div64(hi, lo, divisor); q < math.MaxInt64 {
				sign := a.Sign() * b.Sign()
				return NewNumeric(int64(sign)*int64(q)+rule.step(sign*cmp.Compare(rest, 0), 2*rest >= divisor), scale), nil
			}
		}
	}
	return CheckNumeric(bigNumeric(rule.divide(a.bigAt(a.Scale()+max(shift, 0)), b.bigAt(b.Scale()+max(-shift, 0))), scale))
}

// NearestQuotient returns the float nearest to a/b, for finite numerics of which b is not 0.
func NearestQuotient(a, b Value) float64 {
	scale := max(a.Scale(), b.Scale())
	f, _ := new(big.Rat).SetFrac(a.bigAt(scale), b.bigAt(scale)).Float64()
	return f
}

// ModNumeric returns the remainder of a/b, which has the sign of a.
func ModNumeric(a, b Value) (Value, error) {
	switch {
	case b.n == 0 && !a.IsNaN():
		return Value{}, ErrDivisionByZero
	case !a.IsFinite() || b.IsNaN():
		return numericNaN, nil
	case !b.IsFinite():
		return a, nil
	}
	scale := max(a.Scale(), b.Scale())
	x, xOK := a.smallAt(scale)
	if y, yOK := b.smallAt(scale); xOK && yOK {
		return NewNumeric(x%y, scale), nil
	}
	c := a.bigAt(scale)
	return bigNumeric(c.Rem(c, b.bigAt(scale)), scale), nil
}

// ErrNegativeRoot is the error of sqrt.
var ErrNegativeRoot = errors.New("cannot take square root of a negative number")

// SqrtNumeric returns the square root with the scale that PostgreSQL chooses.
func SqrtNumeric(v Value) (Value, error) {
	if v.n < 0 {
		return Value{}, ErrNegativeRoot
	}
	if !v.IsFinite() {
		return v, nil
	}
	weight, _ := v.leadingGroup()
	scale := max(significantDigits-2*weight-1, v.Scale())
	c := v.bigAt(2 * (scale + 1))
	return Round(bigNumeric(c.Sqrt(c), scale+1), min(scale, maxChosenScale), HalfUp), nil
}

// SqrtAtScale returns the square root of a finite numeric that is not negative, with the scale of that numeric.
func SqrtAtScale(v Value) Value {
	c := v.bigAt(2 * (v.Scale() + 1))
	return Round(bigNumeric(c.Sqrt(c), v.Scale()+1), v.Scale(), HalfUp)
}
