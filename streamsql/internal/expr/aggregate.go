package expr

import (
	"fmt"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// Aggregate is an aggregate function for one argument type. Its state is Width values, which are all NULL while it is empty.
// States are stored, so their layouts must never change. Add and Remove must not receive NULL.
//
// Sums are exact, so a result depends only on the values present, and not on their order or on those removed.
type Aggregate struct {
	Name        string
	Type        value.Type
	Width       int
	Add, Remove func(state []value.Value, v value.Value) // Remove is nil for min and max, whose state is the result
	Merge       func(into, other []value.Value)
	Result      func(state []value.Value) (value.Value, error)
	Ordered     bool // it receives Items, and its state can need a Refill after Remove
}

// IsAggregate reports whether NewAggregate knows the name.
func IsAggregate(name string) bool {
	switch name {
	case "count", "sum", "avg", "min", "max", "bool_and", "bool_or":
		return true
	}
	return IsOrdered(name) || dispersions[name] != nil
}

// NewAggregate returns an aggregate function for the type of its argument.
func NewAggregate(name string, arg value.Type) (*Aggregate, error) {
	var a *Aggregate
	switch kind, average := arg.Kind, name == "avg"; {
	case !IsAggregate(name):
		return nil, fmt.Errorf("aggregate function %s is not supported; see docs/reference/sql-functions.md", name)
	case name == "count":
		a = invertible(value.BigInt, 1, func(state []value.Value, _ value.Value, sign int64) { increase(&state[0], sign) })
		a.Merge = func(into, other []value.Value) { increase(&into[0], other[0].Int()) }
		a.Result = func(state []value.Value) (value.Value, error) { return value.NewBigInt(state[0].Int()), nil }
	case name == "min" || name == "max":
		a = extremeAggregate(kind, name == "max")
	case name == "bool_and" || name == "bool_or":
		a = booleanAggregate(kind, name == "bool_or")
	case IsOrdered(name):
		a = orderedAggregate(name)
	case dispersions[name] != nil:
		a = dispersions[name].aggregate(kind)
	case isInteger(kind):
		a = integerSum(kind, average)
	case kind == value.Numeric:
		a = numericSum(average)
	case kind == value.Double:
		a = doubleSum(average)
	case kind == value.Interval:
		a = intervalSum(average)
	}
	if a == nil {
		return nil, fmt.Errorf("function %s(%s) does not exist; add a cast", name, arg.Kind)
	}
	a.Name = name
	return a, nil
}

func extremeAggregate(kind value.Kind, greatest bool) *Aggregate {
	switch kind {
	case value.Bool, value.JSONB:
		return nil
	case value.Unknown:
		kind = value.Text
	}
	worse := 1
	if greatest {
		worse = -1
	}
	add := func(state []value.Value, v value.Value) {
		if state[0].IsNull() || !v.IsNull() && value.Compare(v, state[0]) != worse {
			state[0] = v
		}
	}
	return &Aggregate{
		Type: typeOf(kind), Width: 1, Add: add,
		Merge:  func(into, other []value.Value) { add(into, other[0]) },
		Result: func(state []value.Value) (value.Value, error) { return state[0], nil },
	}
}

// booleanAggregate has the state: count of false, count of true. One decisive value makes that the result.
func booleanAggregate(kind value.Kind, decisive bool) *Aggregate {
	if kind != value.Bool {
		return nil
	}
	a := invertible(kind, 2, func(state []value.Value, v value.Value, sign int64) { increase(&state[v.Int()], sign) })
	a.Merge = func(into, other []value.Value) {
		increase(&into[0], other[0].Int())
		increase(&into[1], other[1].Int())
	}
	a.Result = func(state []value.Value) (value.Value, error) {
		for _, v := range [...]value.Value{value.NewBool(decisive), value.NewBool(!decisive)} {
			if !state[v.Int()].IsNull() {
				return v, nil
			}
		}
		return null, nil
	}
	return a
}

func invertible(result value.Kind, width int, update func(state []value.Value, v value.Value, sign int64)) *Aggregate {
	return &Aggregate{
		Type: typeOf(result), Width: width,
		Add:    func(state []value.Value, v value.Value) { update(state, v, 1) },
		Remove: func(state []value.Value, v value.Value) { update(state, v, -1) },
	}
}

// increase changes a counter, in which NULL stands for 0.
func increase(counter *value.Value, by int64) {
	if *counter = value.NewBigInt(counter.Int() + by); counter.Int() == 0 {
		*counter = null
	}
}

// accumulate adds or subtracts a finite numeric. NULL stands for 0.
func accumulate(sum *value.Value, v value.Value, sign int64) {
	if sign < 0 {
		v = value.NegateNumeric(v)
	}
	if *sum = value.AddNumeric(*sum, v); sum.Sign() == 0 {
		*sum = null
	}
}

func orZero(sum value.Value) value.Value { return value.AddNumeric(sum, null) }

// mergeTotals merges states that consist of a count and numeric sums.
func mergeTotals(into, other []value.Value) {
	increase(&into[0], other[0].Int())
	for i := 1; i < len(into); i++ {
		accumulate(&into[i], other[i], 1)
	}
}

// integerSum has the state: count, sum.
func integerSum(kind value.Kind, average bool) *Aggregate {
	result := value.Numeric
	if kind == value.Int && !average {
		result = value.BigInt
	}
	a := invertible(result, 2, func(state []value.Value, v value.Value, sign int64) {
		increase(&state[0], sign)
		accumulate(&state[1], value.NewNumeric(v.Int(), 0), sign)
	})
	a.Merge = func(into, other []value.Value) { mergeTotals(into[:a.Width], other) }
	a.Result = func(state []value.Value) (value.Value, error) {
		switch sum := orZero(state[1]); {
		case state[0].IsNull():
			return null, nil
		case average:
			return value.DivNumeric(sum, orZero(state[0]))
		case result == value.BigInt:
			return value.NumericToInt(sum, result)
		default:
			return sum, nil
		}
	}
	return a
}

// intervalSum has the state: count, months, days, microseconds.
func intervalSum(average bool) *Aggregate {
	a := invertible(value.Interval, 4, func(state []value.Value, v value.Value, sign int64) {
		increase(&state[0], sign)
		months, days, micros := intervalParts(v)
		for i, n := range [...]int64{months, days, micros} {
			accumulate(&state[1+i], value.NewNumeric(n, 0), sign)
		}
	})
	a.Merge = func(into, other []value.Value) { mergeTotals(into[:a.Width], other) }
	a.Result = func(state []value.Value) (value.Value, error) {
		if state[0].IsNull() {
			return null, nil
		}
		var parts [3]int64
		for i := range parts {
			n, err := value.NumericToInt(orZero(state[1+i]), value.BigInt)
			if err != nil {
				return null, value.OutOfRange(value.Interval)
			}
			parts[i] = n.Int()
		}
		sum, err := value.CheckedInterval(parts[0], parts[1], parts[2])
		if err != nil || !average {
			return sum, err
		}
		return divideInterval(sum, value.NewDouble(float64(state[0].Int())))
	}
	return a
}
