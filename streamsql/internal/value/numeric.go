package value

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"
)

// A finite numeric is coefficient / 10^scale, with a scale of at least 0. The limits are PostgreSQL's.
const (
	maxWholeDigits = 131072
	maxScale       = 16383
	nonFinite      = -1 // in place of the scale; the coefficient then gives the sort order
)

var (
	numericNaN         = Value{kind: Numeric, x: nonFinite, n: 2}
	errNumericOverflow = errors.New("value overflows numeric format")
	powersOfTen        = [...]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}
)

// NewNumeric returns coefficient / 10^scale. The scale must not be negative.
func NewNumeric(coefficient int64, scale int) Value {
	return Value{kind: Numeric, n: coefficient, x: int32(scale)}
}

func numericInfinity(sign int) Value { return Value{kind: Numeric, x: nonFinite, n: int64(sign)} }

func bigNumeric(coefficient *big.Int, scale int) Value {
	if coefficient.IsInt64() {
		return NewNumeric(coefficient.Int64(), scale)
	}
	return Value{kind: Numeric, s: string(coefficient.Bytes()), n: int64(coefficient.Sign()), x: int32(scale)}
}

// Scale returns the number of digits after a finite numeric's decimal point.
func (v Value) Scale() int { return int(v.x) }

// Sign returns -1, 0 or 1 for a numeric. NaN is positive.
func (v Value) Sign() int { return cmp.Compare(v.n, 0) }

// IsNaN reports whether v is the numeric NaN.
func (v Value) IsNaN() bool { return v == numericNaN }

// IsFinite reports whether a numeric, date or timestamp is neither infinite nor NaN.
func (v Value) IsFinite() bool {
	if v.kind == Numeric {
		return v.x != nonFinite
	}
	return v.n != PlusInfinity && v.n != MinusInfinity
}

func bigPowerOfTen(n int) *big.Int {
	if n < len(powersOfTen) {
		return big.NewInt(powersOfTen[n])
	}
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil)
}

// smallAt returns the coefficient for a scale of at least v's, if that is an int64.
func (v Value) smallAt(scale int) (int64, bool) {
	shift := scale - v.Scale()
	if v.s != "" || shift >= len(powersOfTen) {
		return 0, false
	}
	return Mul64(v.n, powersOfTen[shift])
}

// bigAt returns the coefficient for a scale of at least v's. The caller owns it.
func (v Value) bigAt(scale int) *big.Int {
	c := big.NewInt(v.n)
	if v.s != "" {
		if c.SetBytes([]byte(v.s)); v.n < 0 {
			c.Neg(c)
		}
	}
	if scale > v.Scale() {
		c.Mul(c, bigPowerOfTen(scale-v.Scale()))
	}
	return c
}

// appendDigits appends the coefficient without its sign.
func (v Value) appendDigits(dst []byte) []byte {
	if v.s == "" {
		return strconv.AppendUint(dst, magnitude(v.n), 10)
	}
	return new(big.Int).SetBytes([]byte(v.s)).Append(dst, 10)
}

// exponent returns e such that 10^(e-1) <= |v| < 10^e, for a finite v other than 0.
func (v Value) exponent() int {
	var buf [20]byte
	return len(v.appendDigits(buf[:0])) - v.Scale()
}

// CheckNumeric returns v, or an error if it has too many digits.
func CheckNumeric(v Value) (Value, error) {
	// A byte holds fewer than three digits.
	if 3*len(v.s) > maxWholeDigits && v.exponent() > maxWholeDigits {
		return Value{}, errNumericOverflow
	}
	return v, nil
}

// FitNumeric rounds v to the scale of t, and checks the precision.
func FitNumeric(v Value, t Type) (Value, error) {
	if t.Precision == 0 || v.IsNaN() {
		return v, nil
	}
	v = Round(v, t.Scale, HalfUp)
	if whole := t.Precision - t.Scale; !v.IsFinite() || v.n != 0 && v.exponent() > whole {
		return Value{}, fmt.Errorf("numeric field overflow: the absolute value of a %s must be less than 10^%d", t, whole)
	}
	return v, nil
}

func compareNumerics(a, b Value) int {
	switch {
	case a.x == b.x && a.s == "" && b.s == "":
		return cmp.Compare(a.n, b.n)
	case !a.IsFinite():
		return a.Sign()
	case !b.IsFinite():
		return -b.Sign()
	}
	return AddNumeric(a, NegateNumeric(b)).Sign()
}

func appendNumeric(dst []byte, v Value) []byte {
	if v.IsNaN() {
		return append(dst, "NaN"...)
	}
	if v.n < 0 {
		dst = append(dst, '-')
	}
	if !v.IsFinite() {
		return append(dst, "Infinity"...)
	}
	if v.x == 0 {
		return v.appendDigits(dst)
	}
	var buf [20]byte
	digits := v.appendDigits(buf[:0])
	whole := len(digits) - v.Scale()
	if whole > 0 {
		return append(append(append(dst, digits[:whole]...), '.'), digits[whole:]...)
	}
	dst = append(dst, "0."...)
	for range -whole {
		dst = append(dst, '0')
	}
	return append(dst, digits...)
}

// appendTrimmedNumeric omits the zeros at the end of the fraction, so that equal values have one form.
func appendTrimmedNumeric(dst []byte, v Value) []byte {
	dst = appendNumeric(dst, v)
	if v.x > 0 {
		dst = bytes.TrimSuffix(bytes.TrimRight(dst, "0"), []byte("."))
	}
	return dst
}

func parseNumeric(text string) (Value, error) {
	c := cursor{text}
	sign := c.sign()
	whole, fraction, exponent := c.digits(), "", 0
	if c.accept('.') {
		fraction = c.digits()
	}
	if whole == "" && fraction == "" {
		return parseNonFinite(text)
	}
	if c.accept('e') || c.accept('E') {
		n, err := strconv.ParseInt(c.rest, 10, 30)
		if errors.Is(err, strconv.ErrRange) {
			return Value{}, errNumericOverflow
		} else if err != nil {
			return Value{}, errSyntax
		}
		exponent = int(n)
	} else if c.rest != "" {
		return Value{}, errSyntax
	}
	scale := len(fraction) - exponent
	if scale > maxScale {
		return Value{}, errNumericOverflow
	}
	if len(whole)+len(fraction) < len(powersOfTen) && scale >= 0 {
		return NewNumeric(sign*(decimal(whole)*powersOfTen[len(fraction)]+decimal(fraction)), scale), nil
	}
	digits := strings.TrimLeft(whole+fraction, "0")
	if digits == "" {
		return NewNumeric(0, max(scale, 0)), nil
	}
	if len(digits)-scale > maxWholeDigits {
		return Value{}, errNumericOverflow
	}
	n, _ := new(big.Int).SetString(strings.Clone(digits), 10)
	n.Mul(n, bigPowerOfTen(max(-scale, 0)))
	return bigNumeric(n.Mul(n, big.NewInt(sign)), max(scale, 0)), nil
}

func parseNonFinite(text string) (Value, error) {
	switch Lower(text) {
	case "nan":
		return numericNaN, nil
	case "inf", "+inf", "infinity", "+infinity":
		return numericInfinity(1), nil
	case "-inf", "-infinity":
		return numericInfinity(-1), nil
	}
	return Value{}, errSyntax
}

// NumericToInt rounds v to an Int or a BigInt.
func NumericToInt(v Value, kind Kind) (Value, error) {
	if !v.IsFinite() {
		return Value{}, fmt.Errorf("cannot convert %s to %s", v, kind)
	}
	if v = Round(v, 0, HalfUp); v.s != "" {
		return Value{}, OutOfRange(kind)
	}
	return CheckedInt(kind, v.n)
}

// NumericToDouble returns the double precision value nearest to v.
func NumericToDouble(v Value) (Value, error) {
	if v.IsFinite() && v.s == "" && magnitude(v.n) < 1<<53 && v.Scale() < len(powersOfTen) {
		// Both operands are exact, so the quotient is rounded once.
		return NewDouble(float64(v.n) / float64(powersOfTen[v.x])), nil
	}
	return parseDouble(v.String())
}

// ExactNumeric returns the numeric that equals a finite f.
func ExactNumeric(f float64) Value {
	r := new(big.Rat).SetFloat64(f)
	scale := r.Denom().BitLen() - 1
	n := new(big.Int).Mul(r.Num(), bigPowerOfTen(scale))
	return bigNumeric(n.Rsh(n, uint(scale)), scale)
}
