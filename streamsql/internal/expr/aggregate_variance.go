package expr

import (
	"math"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// A dispersion is a variance or a standard deviation.
type dispersion struct{ sample, root bool }

var dispersions = map[string]*dispersion{
	"var_pop": {}, "var_samp": {sample: true}, "variance": {sample: true},
	"stddev_pop": {root: true}, "stddev_samp": {sample: true, root: true}, "stddev": {sample: true, root: true},
}

// The state of a dispersion is that of a sum, and then these.
const (
	valueCount   = fractionWidth + iota // including those that are not finite
	sumOfSquares                        // a numeric
	dispersionWidth
)

// aggregate returns nil unless the argument is a number.
func (d *dispersion) aggregate(kind value.Kind) *Aggregate {
	if preferred(kind) != value.Double {
		return nil
	}
	sum, finite := numericSum(false), d.ofNumerics
	if kind == value.Double {
		sum, finite = doubleSum(false), d.ofDoubles
	}
	a := invertible(sum.Type.Kind, dispersionWidth, func(state []value.Value, v value.Value, sign int64) {
		if isInteger(kind) {
			v = value.NewNumeric(v.Int(), 0)
		}
		if sign > 0 {
			sum.Add(state, v)
		} else {
			sum.Remove(state, v)
		}
		increase(&state[valueCount], sign)
		if exact, ok := asFiniteNumeric(v); ok {
			accumulate(&state[sumOfSquares], value.MulFinite(exact, exact), sign)
		}
	})
	a.Merge = func(into, other []value.Value) {
		sum.Merge(into, other)
		mergeTotals(into[valueCount:dispersionWidth], other[valueCount:])
	}
	a.Result = func(state []value.Value) (value.Value, error) {
		switch count := state[valueCount].Int(); {
		case d.degreesOfFreedom(count) <= 0:
			return null, nil
		case count != state[finiteCount].Int():
			return value.Parse(a.Type, "NaN")
		}
		return finite(state)
	}
	return a
}

func asFiniteNumeric(v value.Value) (value.Value, bool) {
	switch {
	case v.Kind() == value.Numeric:
		return v, v.IsFinite()
	case math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0):
		return null, false
	}
	return value.ExactNumeric(v.Float()), true
}

func (d *dispersion) degreesOfFreedom(count int64) int64 {
	if d.sample {
		return count - 1
	}
	return count
}

// variance returns an exact fraction.
func (d *dispersion) variance(state []value.Value, sum value.Value) (numerator, denominator value.Value) {
	count := orZero(state[valueCount])
	numerator = value.AddNumeric(value.MulFinite(count, orZero(state[sumOfSquares])), value.NegateNumeric(value.MulFinite(sum, sum)))
	return numerator, value.MulFinite(count, value.NewNumeric(d.degreesOfFreedom(state[valueCount].Int()), 0))
}

// ofNumerics has PostgreSQL's scale and, like it, takes the root of the rounded variance.
func (d *dispersion) ofNumerics(state []value.Value) (value.Value, error) {
	numerator, denominator := d.variance(state, orZero(state[exactSum]))
	if numerator.Sign() <= 0 {
		return value.NewNumeric(0, 0), nil
	}
	variance, err := value.DivNumeric(value.Round(numerator, 2*largestScale(state), value.HalfUp), denominator)
	if err != nil || !d.root {
		return variance, err
	}
	return value.SqrtAtScale(variance), nil
}

func (d *dispersion) ofDoubles(state []value.Value) (value.Value, error) {
	variance := value.NearestQuotient(d.variance(state, exactTotal(state)))
	switch {
	case math.IsInf(variance, 0):
		return null, errOverflow
	case d.root:
		return value.NewDouble(math.Sqrt(variance)), nil
	}
	return value.NewDouble(variance), nil
}
