package aggregate

import (
	"fmt"
	"math"
)

// A Number is what can be summed.
type Number interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~float32 | ~float64
}

// Count counts values.
func Count[V any]() Aggregate[V, int64] {
	return Sum(func(V) int64 { return 1 })
}

// Sum adds what f makes of each value.
//
// Integers: a value that would take the sum out of the range of N is an error, which
// the error policy judges, and changes nothing. Where hopping windows are put
// together, or sessions, the sum of the parts may not fit either.
//
// Floating-point numbers are added as they come, and rounded each time: another order
// may differ in the last digits. The order is that of the records; for windows that
// overlap, those of each stretch are added first. What leaves a group of a table is
// subtracted, which may leave a rest. NaN and infinities affect a group only while
// their rows are in it.
func Sum[V any, N Number](f func(V) N) Aggregate[V, N] {
	if f == nil {
		return failed[V, N](errNil)
	}
	return newWithUpdater(sumUpdater(f), Definition[V, N, N]{
		Take:    func(sum *N, v V, _ int64) N { return plus(*sum, f(v)) },
		TakeOut: func(sum *N, v V) N { return minus(*sum, f(v)) },
		Put:     func(sum *N, n N) { *sum = n },
		Merge:   func(sum *N, other N) { *sum = plus(*sum, other) },
	})
}

// plus is a+b. Floating-point numbers pass the test for overflow: NaN compares with
// nothing, and rounding keeps order.
func plus[N Number](a, b N) N {
	sum := a + b
	if b >= 0 && sum < a || b < 0 && sum > a {
		panic(fmt.Errorf("the sum of %v and %v does not fit an %T", a, b, a))
	}
	return sum
}

func minus[N Number](a, b N) N {
	rest := a - b
	if b >= 0 && rest > a || b < 0 && rest < a {
		panic(fmt.Errorf("the difference of %v and %v does not fit an %T", a, b, a))
	}
	return rest
}

// A Mean is an average, with what it is made of.
type Mean struct {
	Sum   float64
	Count int64
}

// Value is the average; NaN if there is nothing to take one of.
func (m Mean) Value() float64 {
	if m.Count == 0 {
		return math.NaN()
	}
	return m.Sum / float64(m.Count)
}

// Average averages what f makes of each value. It sums as Sum does numbers of type
// float64.
func Average[V any, N Number](f func(V) N) Aggregate[V, Mean] {
	if f == nil {
		return failed[V, Mean](errNil)
	}
	return newWithUpdater(meanUpdater(f), Definition[V, Mean, Mean]{
		Take:    func(_ *Mean, v V, _ int64) Mean { return Mean{float64(f(v)), 1} },
		TakeOut: func(_ *Mean, v V) Mean { return Mean{-float64(f(v)), -1} },
		Put:     (*Mean).add,
		Merge:   (*Mean).add,
	})
}

func (m *Mean) add(other Mean) { m.Sum, m.Count = m.Sum+other.Sum, m.Count+other.Count }
