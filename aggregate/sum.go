package aggregate

import (
	"fmt"
	"math"
)

// Number is the set of integer and floating-point types that can be summed.
type Number interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~float32 | ~float64
}

// Count returns an aggregate that counts values.
func Count[V any]() Aggregate[V, int64] {
	return named("count", Sum(func(V) int64 { return 1 }))
}

// Sum returns an aggregate that sums the results of f.
//
// If a value would overflow an integer sum, the sum is unchanged and the error policy handles the record. That includes a
// record that merges sessions. Hopping, sliding and cumulative windows are merged from partial sums; if that overflows, the
// window has no result and the error policy handles it. With values of both signs, a partial sum can overflow although the
// total would not.
//
// Floating-point sums are rounded after each addition, so the last digits depend on the order. Values are added in
// record order; overlapping windows first sum each time slice. In a grouped table, removed rows are subtracted, which
// may leave a rounding error. NaN and infinities affect a group only while their rows are in it.
func Sum[V any, N Number](f func(V) N) Aggregate[V, N] {
	if f == nil {
		return invalid[V, N](errNil)
	}
	return named("sum", commutative(newWithUpdater(sumUpdater(f), Definition[V, N, N]{
		Take:    func(sum *N, v V, _ int64) N { return checkedAdd(*sum, f(v)) },
		TakeOut: func(sum *N, v V) N { return checkedSub(*sum, f(v)) },
		Put:     func(sum *N, n N) { *sum = n },
		Merge:   func(sum *N, other N) { *sum = checkedAdd(*sum, other) },
		Exact:   N(1)/2 == 0, // only for integers
	})))
}

// checkedAdd returns a+b and panics on integer overflow. Floats never trip the check, because comparisons with NaN are
// false and rounding is monotonic.
func checkedAdd[N Number](a, b N) N {
	sum := a + b
	if b >= 0 && sum < a || b < 0 && sum > a {
		panic(fmt.Errorf("the sum of %v and %v overflows %T", a, b, a))
	}
	return sum
}

func checkedSub[N Number](a, b N) N {
	rest := a - b
	if b >= 0 && rest > a || b < 0 && rest < a {
		panic(fmt.Errorf("the difference of %v and %v overflows %T", a, b, a))
	}
	return rest
}

// Mean is the accumulator of [Average]: a sum and a count.
type Mean struct {
	Sum   float64
	Count int64
}

// Value returns the average, or NaN if Count is zero.
func (m Mean) Value() float64 {
	if m.Count == 0 {
		return math.NaN()
	}
	return m.Sum / float64(m.Count)
}

// Average returns an aggregate that computes the arithmetic mean of the results of f. The sum is a float64, with the
// rounding described at [Sum].
func Average[V any, N Number](f func(V) N) Aggregate[V, Mean] {
	if f == nil {
		return invalid[V, Mean](errNil)
	}
	return named("average", commutative(newWithUpdater(meanUpdater(f), Definition[V, Mean, Mean]{
		Take:    func(_ *Mean, v V, _ int64) Mean { return Mean{float64(f(v)), 1} },
		TakeOut: func(_ *Mean, v V) Mean { return Mean{-float64(f(v)), -1} },
		Put:     (*Mean).add,
		Merge:   (*Mean).add,
	})))
}

func (m *Mean) add(other Mean) { m.Sum, m.Count = m.Sum+other.Sum, m.Count+other.Count }
