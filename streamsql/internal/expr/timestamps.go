package expr

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/streamsql/internal/value"
)

func (c catalog) addDates() {
	const date, number = value.Date, value.Int
	plus := func(d, n value.Value) (value.Value, error) { return shift(d, n.Int(), value.Day) }
	c.add("+", kinds{date, number}, date, binary(plus))
	c.add("+", kinds{number, date}, date, swapped(plus))
	c.add("-", kinds{date, number}, date, binary(func(d, n value.Value) (value.Value, error) { return shift(d, -n.Int(), value.Day) }))
	c.add("-", kinds{date, date}, number, binary(func(a, b value.Value) (value.Value, error) {
		if !a.IsFinite() || !b.IsFinite() {
			return null, errors.New("cannot subtract infinite dates")
		}
		return value.CheckedInt(number, a.Micros()/value.Day-b.Micros()/value.Day)
	}))
	c.addShifts(date, value.Timestamp)
	c.add("make_date", kinds{number, number, number}, date, ternary(func(year, month, day value.Value) (value.Value, error) {
		return value.MakeDate(year.Int(), month.Int(), day.Int())
	}))
	c.add("to_timestamp", kinds{value.Double}, value.TimestampTZ, unary(fromEpoch))
	c.addPrepared("to_timestamp", kinds{value.Text, value.Text}, value.TimestampTZ, withConstant(1, "format", prepareToTimestamp))
}

func (c catalog) addTimestamps(kind value.Kind) {
	other := value.Timestamp
	if kind == other {
		other = value.TimestampTZ
	}
	c.addShifts(kind, kind)
	c.add("-", kinds{kind, kind}, value.Interval, binary(subtractTimestamps))
	c.add("date_bin", kinds{value.Interval, kind, kind}, kind, ternary(dateBin))
	c.addPrepared("date_trunc", kinds{value.Text, kind}, kind, withConstant(0, "unit", prepareTruncation))
	c.addPrepared("to_char", kinds{kind, value.Text}, value.Text, withConstant(1, "format", prepareToChar))
	c.addPrepared("timezone", kinds{value.Text, kind}, other, prepareZone)
}

func (c catalog) addShifts(kind, result value.Kind) {
	plus := func(t, span value.Value) (value.Value, error) {
		return addInterval(value.NewTimestamp(result, t.Micros()), span, 1)
	}
	minus := func(t, span value.Value) (value.Value, error) {
		return addInterval(value.NewTimestamp(result, t.Micros()), span, -1)
	}
	c.add("+", kinds{kind, value.Interval}, result, binary(plus))
	c.add("+", kinds{value.Interval, kind}, result, swapped(plus))
	c.add("-", kinds{kind, value.Interval}, result, binary(minus))
}

// shift adds n units to a date or timestamp.
func shift(t value.Value, n, unit int64) (value.Value, error) {
	if n == 0 || !t.IsFinite() {
		return t, nil
	}
	distance, distanceOK := value.Mul64(n, unit)
	micros, ok := value.Add64(t.Micros(), distance)
	if !ok || !distanceOK {
		return null, value.OutOfRange(t.Kind())
	}
	return value.CheckedTimestamp(t.Kind(), micros)
}

func addInterval(t, span value.Value, sign int64) (_ value.Value, err error) {
	months, days, micros := intervalParts(span)
	if months != 0 && t.IsFinite() {
		moved := t.Time().AddDate(0, int(sign*months), 0)
		if moved.Day() != t.Time().Day() {
			moved = moved.AddDate(0, 0, -moved.Day()) // back to the end of the shorter month
		}
		if t, err = value.FromTime(t.Kind(), moved); err != nil {
			return null, err
		}
	}
	if t, err = shift(t, days, sign*value.Day); err != nil {
		return null, err
	}
	return shift(t, micros, sign)
}

func subtractTimestamps(a, b value.Value) (value.Value, error) {
	if !a.IsFinite() || !b.IsFinite() {
		return null, errors.New("cannot subtract infinite timestamps")
	}
	micros, ok := value.Sub64(a.Micros(), b.Micros())
	if !ok {
		return null, value.OutOfRange(value.Interval)
	}
	return value.CheckedInterval(0, micros/value.Day, micros%value.Day)
}

func fromEpoch(seconds value.Value) (value.Value, error) {
	switch f := seconds.Float(); {
	case math.IsNaN(f):
		return null, errors.New("timestamp cannot be NaN")
	case math.IsInf(f, 1):
		return value.NewTimestamp(value.TimestampTZ, value.PlusInfinity), nil
	case math.IsInf(f, -1):
		return value.NewTimestamp(value.TimestampTZ, value.MinusInfinity), nil
	}
	// PostgreSQL counts from 2000, which affects the rounding.
	const year2000 = 946684800
	micros, ok := roundToInt((seconds.Float() - year2000) * 1e6)
	if !ok {
		return null, value.OutOfRange(value.TimestampTZ)
	}
	return shift(value.NewTimestamp(value.TimestampTZ, year2000*value.Second), micros, 1)
}

func dateBin(stride, t, origin value.Value) (value.Value, error) {
	months, days, micros := intervalParts(stride)
	dayMicros, daysOK := value.Mul64(days, value.Day)
	width, widthOK := value.Add64(dayMicros, micros)
	distance, distanceOK := value.Sub64(t.Micros(), origin.Micros())
	switch {
	case !t.IsFinite():
		return t, nil
	case !origin.IsFinite():
		return null, errors.New("origin out of range")
	case months != 0:
		return null, errors.New("timestamps cannot be binned into intervals containing months or years; use date_trunc")
	case !daysOK || !widthOK || !distanceOK:
		return null, value.OutOfRange(value.Interval)
	case width <= 0:
		return null, errors.New("stride must be greater than zero")
	}
	_, excess := value.FloorDiv(distance, width)
	return shift(t, excess, -1)
}

func prepareTruncation(name string) (unaryFunc, error) {
	unit, ok := value.LookupUnit(name)
	if !ok {
		return nil, fmt.Errorf("unit %q is not supported; use one from microsecond to millennium, such as hour, day or month", name)
	}
	var firstYear int
	if unit.Name == "century" || unit.Name == "millennium" {
		firstYear = 1
	}
	return func(t value.Value) (value.Value, error) {
		if !t.IsFinite() {
			return t, nil
		}
		if unit.Months == 0 {
			const firstMonday = 4 * value.Day
			_, excess := value.FloorDiv(t.Micros()-firstMonday, unit.Days*value.Day+unit.Micros)
			return shift(t, excess, -1)
		}
		year, month, _ := t.Time().Date()
		_, excess := value.FloorDiv(int64(year-firstYear)*12+int64(month-1), unit.Months)
		return value.FromTime(t.Kind(), time.Date(year, month-time.Month(excess), 1, 0, 0, 0, 0, time.UTC))
	}, nil
}
