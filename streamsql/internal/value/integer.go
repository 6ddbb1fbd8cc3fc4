package value

import (
	"errors"
	"fmt"
	"math"
	"math/bits"
)

// ErrDivisionByZero is the error of all divisions and remainders with a zero divisor.
var ErrDivisionByZero = errors.New("division by zero")

// OutOfRange returns the error for a result that the kind cannot hold.
func OutOfRange(kind Kind) error { return fmt.Errorf("%s out of range", kind) }

// CheckedInt returns n as an Int or a BigInt, or an error if it is out of range.
func CheckedInt(kind Kind, n int64) (Value, error) {
	if kind == Int && !fitsInt32(n) {
		return Value{}, OutOfRange(Int)
	}
	return Value{kind: kind, n: n}, nil
}

// Add64 returns a+b, and false on overflow.
func Add64(a, b int64) (int64, bool) { return a + b, (a+b > a) == (b > 0) }

// Sub64 returns a-b, and false on overflow.
func Sub64(a, b int64) (int64, bool) { return a - b, (a-b < a) == (b > 0) }

// Mul64 returns a*b, and false on overflow.
func Mul64(a, b int64) (int64, bool) {
	hi, lo := bits.Mul64(magnitude(a), magnitude(b))
	return a * b, hi == 0 && (lo <= math.MaxInt64 || lo == 1<<63 && (a < 0) != (b < 0))
}

// FloorDiv divides by a positive b, rounding down, so that the remainder is never negative.
func FloorDiv(a, b int64) (quotient, remainder int64) {
	if a%b < 0 {
		return a/b - 1, a%b + b
	}
	return a / b, a % b
}

func fitsInt32(n int64) bool { return n == int64(int32(n)) }

func magnitude(n int64) uint64 {
	if n < 0 {
		return -uint64(n)
	}
	return uint64(n)
}
