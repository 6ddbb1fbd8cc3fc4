package expr

import (
	"math"
	"strconv"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// The state of a sum of numerics or doubles. Infinities are only counted, so that they can be removed again. NaN counts as both.
const (
	finiteCount = iota
	exactSum    // a numeric
	plusInfinities
	minusInfinities
	sharedSlots

	// A sum of numerics has the largest scale among the values present, so those are counted by scale.
	usualScale  = sharedSlots     // that of all values not listed in otherScales
	otherScales = sharedSlots + 1 // a text such as "0:5 3:1 ", or NULL

	// A sum of doubles is the exact total of these two and exactSum, which is slow and takes only what they cannot hold.
	highPart = sharedSlots
	lowPart  = sharedSlots + 1

	fractionWidth = sharedSlots + 2
)

func countNonFinite(state []value.Value, isNaN, positive bool, sign int64) {
	if isNaN || positive {
		increase(&state[plusInfinities], sign)
	}
	if isNaN || !positive {
		increase(&state[minusInfinities], sign)
	}
}

func mergeShared(into, other []value.Value) {
	mergeTotals(into[:plusInfinities], other)
	increase(&into[plusInfinities], other[plusInfinities].Int())
	increase(&into[minusInfinities], other[minusInfinities].Int())
}

// fractionResult calls finite only if there are values, and all of them are finite.
func fractionResult(t value.Type, finite func([]value.Value) (value.Value, error)) func([]value.Value) (value.Value, error) {
	return func(state []value.Value) (value.Value, error) {
		switch plus, minus := !state[plusInfinities].IsNull(), !state[minusInfinities].IsNull(); {
		case plus && minus:
			return value.Parse(t, "NaN")
		case plus:
			return value.Parse(t, "Infinity")
		case minus:
			return value.Parse(t, "-Infinity")
		case state[finiteCount].IsNull():
			return null, nil
		}
		return finite(state)
	}
}

func numericSum(average bool) *Aggregate {
	a := invertible(value.Numeric, fractionWidth, func(state []value.Value, v value.Value, sign int64) {
		if !v.IsFinite() {
			countNonFinite(state, v.IsNaN(), v.Sign() > 0, sign)
			return
		}
		countScale(state, int64(v.Scale()), sign)
		increase(&state[finiteCount], sign)
		accumulate(&state[exactSum], v, sign)
		forgetUnusedScale(state)
	})
	a.Merge = func(into, other []value.Value) {
		eachScale(other, func(scale, count int64) { countScale(into, scale, count) })
		mergeShared(into, other)
		forgetUnusedScale(into)
	}
	a.Result = fractionResult(a.Type, func(state []value.Value) (value.Value, error) {
		sum, err := value.CheckNumeric(value.Round(orZero(state[exactSum]), largestScale(state), value.HalfUp))
		if err != nil || !average {
			return sum, err
		}
		return value.DivNumeric(sum, orZero(state[finiteCount]))
	})
	return a
}

func largestScale(state []value.Value) (largest int) {
	eachScale(state, func(scale, _ int64) { largest = max(largest, int(scale)) })
	return largest
}

func forgetUnusedScale(state []value.Value) {
	if state[finiteCount].IsNull() && state[otherScales].IsNull() {
		state[usualScale] = null
	}
}

// eachScale visits the scales whose count is not 0.
func eachScale(state []value.Value, visit func(scale, count int64)) {
	usual := state[finiteCount].Int()
	for entry := range strings.FieldsSeq(state[otherScales].Text()) {
		scaleText, countText, _ := strings.Cut(entry, ":")
		scale, _ := strconv.ParseInt(scaleText, 10, 64)
		count, _ := strconv.ParseInt(countText, 10, 64)
		visit(scale, count)
		usual -= count
	}
	if usual != 0 {
		visit(state[usualScale].Int(), usual)
	}
}

func countScale(state []value.Value, scale, by int64) {
	if state[usualScale].IsNull() {
		state[usualScale] = value.NewBigInt(scale)
	}
	usual := state[usualScale].Int()
	if scale == usual {
		return
	}
	list := make([]byte, 0, 64)
	eachScale(state, func(other, count int64) {
		if other == scale {
			by += count
		} else if other != usual {
			list = appendScale(list, other, count)
		}
	})
	if by != 0 {
		list = appendScale(list, scale, by)
	}
	if state[otherScales] = null; len(list) > 0 {
		state[otherScales] = value.NewText(string(list))
	}
}

func appendScale(list []byte, scale, count int64) []byte {
	return append(strconv.AppendInt(append(strconv.AppendInt(list, scale, 10), ':'), count, 10), ' ')
}

func doubleSum(average bool) *Aggregate {
	a := invertible(value.Double, fractionWidth, func(state []value.Value, v value.Value, sign int64) {
		f := v.Float()
		if math.IsNaN(f) || math.IsInf(f, 0) {
			countNonFinite(state, math.IsNaN(f), f > 0, sign)
			return
		}
		increase(&state[finiteCount], sign)
		addExactly(state, f*float64(sign))
	})
	a.Merge = func(into, other []value.Value) {
		mergeShared(into, other)
		addExactly(into, other[highPart].Float())
		addExactly(into, other[lowPart].Float())
	}
	a.Result = fractionResult(a.Type, func(state []value.Value) (value.Value, error) {
		sum := state[highPart].Float() + state[lowPart].Float()
		if !state[exactSum].IsNull() {
			rounded, err := value.NumericToDouble(exactTotal(state))
			if err != nil {
				return null, errOverflow
			}
			sum = rounded.Float()
		}
		if average {
			sum /= float64(state[finiteCount].Int())
		}
		return value.NewDouble(sum), nil
	})
	return a
}

// twoSum is Knuth's error-free addition: sum + lost equals a + b exactly.
func twoSum(a, b float64) (sum, lost float64) {
	sum = a + b
	fromB := sum - a
	return sum, (a - (sum - fromB)) + (b - fromB)
}

func addExactly(state []value.Value, f float64) {
	const safe = 1e280 // no realistic number of smaller values can overflow
	high, low := state[highPart].Float(), state[lowPart].Float()
	if math.Abs(f) < safe {
		high, f = twoSum(high, f)
		low, f = twoSum(low, f)
		high, low = twoSum(high, low)
	}
	state[highPart], state[lowPart] = nonZero(high), nonZero(low)
	if f != 0 {
		accumulate(&state[exactSum], value.ExactNumeric(f), 1)
	}
	if state[finiteCount].IsNull() && !state[exactSum].IsNull() && exactTotal(state).Sign() == 0 {
		state[exactSum], state[highPart], state[lowPart] = null, null, null
	}
}

func nonZero(f float64) value.Value {
	if f == 0 {
		return null
	}
	return value.NewDouble(f)
}

func exactTotal(state []value.Value) value.Value {
	parts := value.AddNumeric(value.ExactNumeric(state[highPart].Float()), value.ExactNumeric(state[lowPart].Float()))
	return value.AddNumeric(parts, state[exactSum])
}
