package expr

import (
	"math"

	"github.com/weirstream/weir/streamsql/internal/value"
)

func (c catalog) addIntervals() {
	const kind = value.Interval
	c.add("+", kinds{kind, kind}, kind, binary(func(a, b value.Value) (value.Value, error) { return combineIntervals(a, b, value.Add64) }))
	c.add("-", kinds{kind, kind}, kind, binary(func(a, b value.Value) (value.Value, error) { return combineIntervals(a, b, value.Sub64) }))
	c.add("-", kinds{kind}, kind, unary(negateInterval))
	c.add("*", kinds{kind, value.Double}, kind, binary(multiplyInterval))
	c.add("*", kinds{value.Double, kind}, kind, swapped(multiplyInterval))
	c.add("/", kinds{kind, value.Double}, kind, binary(divideInterval))
}

func intervalParts(v value.Value) (months, days, micros int64) {
	m, d, micros := v.Interval()
	return int64(m), int64(d), micros
}

func combineIntervals(a, b value.Value, f func(a, b int64) (int64, bool)) (value.Value, error) {
	aMonths, aDays, aMicros := intervalParts(a)
	bMonths, bDays, bMicros := intervalParts(b)
	months, _ := f(aMonths, bMonths)
	days, _ := f(aDays, bDays)
	micros, ok := f(aMicros, bMicros)
	if !ok {
		return null, value.OutOfRange(value.Interval)
	}
	return value.CheckedInterval(months, days, micros)
}

func negateInterval(v value.Value) (value.Value, error) {
	return combineIntervals(value.NewInterval(0, 0, 0), v, value.Sub64)
}

func multiplyInterval(v, factor value.Value) (value.Value, error) {
	return scaleInterval(v, func(n int64) float64 { return float64(float64(n) * factor.Float()) })
}

func divideInterval(v, divisor value.Value) (value.Value, error) {
	if divisor.Float() == 0 {
		return null, value.ErrDivisionByZero
	}
	return scaleInterval(v, func(n int64) float64 { return float64(n) / divisor.Float() })
}

// scaleInterval carries fractions of months into days, and of days into the time, rounding each to six digits as PostgreSQL does.
// Conversions of products to float64 prevent fused operations, whose results depend on the CPU.
func scaleInterval(v value.Value, scale func(int64) float64) (value.Value, error) {
	sixDigits := func(f float64) float64 { return math.RoundToEven(f*1e6) / 1e6 }
	m, d, clock := intervalParts(v)
	months, monthFraction := math.Modf(scale(m))
	days, dayFraction := math.Modf(scale(d))
	carried := sixDigits(monthFraction * 30)
	seconds := sixDigits((dayFraction + carried - math.Trunc(carried)) * 86400)
	days += math.Trunc(carried) + math.Trunc(seconds/86400)
	micros, ok := roundToInt(scale(clock) + float64(math.Mod(seconds, 86400)*1e6))
	if !ok || max(math.Abs(months), math.Abs(days)) > math.MaxUint32 {
		return null, value.OutOfRange(value.Interval)
	}
	return value.CheckedInterval(int64(months), int64(days), micros)
}
