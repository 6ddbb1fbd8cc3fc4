package expr

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// calendarFields are the fields of dates and timestamps that do not depend on the time of day.
var calendarFields = map[string]func(t time.Time) int{
	"day":        time.Time.Day,
	"doy":        time.Time.YearDay,
	"dow":        func(t time.Time) int { return int(t.Weekday()) },
	"isodow":     func(t time.Time) int { return (int(t.Weekday())+6)%7 + 1 },
	"week":       func(t time.Time) int { _, week := t.ISOWeek(); return week },
	"month":      func(t time.Time) int { return int(t.Month()) },
	"quarter":    func(t time.Time) int { return (int(t.Month()) + 2) / 3 },
	"year":       func(t time.Time) int { return period(t.Year(), 1) },
	"isoyear":    func(t time.Time) int { year, _ := t.ISOWeek(); return period(year, 1) },
	"decade":     func(t time.Time) int { decade, _ := value.FloorDiv(int64(t.Year()), 10); return int(decade) },
	"century":    func(t time.Time) int { return period(t.Year(), 100) },
	"millennium": func(t time.Time) int { return period(t.Year(), 1000) },
}

// period numbers spans of years from 1 AD upward and from 1 BC downward, without a zero.
func period(year, years int) int {
	if year > 0 {
		return (year + years - 1) / years
	}
	return year/years - 1
}

// clockFields are the fields of a time of day, or of an interval's microseconds.
var clockFields = map[string]func(micros int64) value.Value{
	"hour":        func(micros int64) value.Value { return value.NewNumeric(micros/value.Hour, 0) },
	"minute":      func(micros int64) value.Value { return value.NewNumeric(micros/value.Minute%60, 0) },
	"second":      func(micros int64) value.Value { return value.NewNumeric(micros%value.Minute, 6) },
	"millisecond": func(micros int64) value.Value { return value.NewNumeric(micros%value.Minute, 3) },
	"microsecond": func(micros int64) value.Value { return value.NewNumeric(micros%value.Minute, 0) },
}

// field returns a part of a finite value, as a numeric.
type field func(v value.Value) value.Value

func (c catalog) addFields() {
	for _, kind := range (kinds{value.Date, value.Timestamp, value.TimestampTZ, value.Interval}) {
		for function, result := range map[string]value.Kind{"extract": value.Numeric, "date_part": value.Double} {
			c.addPrepared(function, kinds{value.Text, kind}, result, withConstant(0, "field", func(name string) (unaryFunc, error) {
				return prepareField(value.Lower(name), kind, result)
			}))
		}
	}
}

func prepareField(name string, kind, result value.Kind) (unaryFunc, error) {
	unit, ok := value.LookupUnit(name)
	if ok {
		name = unit.Name
	}
	fields := timeFields(kind != value.Date || result == value.Double)
	if kind == value.Interval {
		fields = intervalFields()
	}
	read := fields[name]
	if read == nil {
		return nil, fmt.Errorf("field %q is not supported for type %s; use %s", name, kind, strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
	}
	monotonic := unit.Months >= 12 || name == "isoyear" || name == "epoch"
	return func(v value.Value) (value.Value, error) {
		switch infinite := kind != value.Interval && !v.IsFinite(); {
		case infinite && monotonic:
			return value.Parse(typeOf(result), v.String())
		case infinite:
			return null, nil
		case result == value.Numeric:
			return read(v), nil
		case name == "epoch" || name == "second" || name == "millisecond":
			return value.NewDouble(fractionalField(name, v)), nil
		}
		return value.NumericToDouble(read(v))
	}, nil
}

// clock returns the time of day, or an interval's microseconds.
func clock(v value.Value) int64 {
	if v.Kind() == value.Interval {
		_, _, micros := v.Interval()
		return micros
	}
	_, micros := value.FloorDiv(v.Micros(), value.Day)
	return micros
}

func addClockFields(fields map[string]field) {
	for name, f := range clockFields {
		fields[name] = func(v value.Value) value.Value { return f(clock(v)) }
	}
}

func timeFields(hasClock bool) map[string]field {
	fields := map[string]field{"epoch": func(v value.Value) value.Value { return value.NewNumeric(v.Micros()/value.Second, 0) }}
	for name, f := range calendarFields {
		fields[name] = func(v value.Value) value.Value { return value.NewNumeric(int64(f(v.Time())), 0) }
	}
	if hasClock {
		fields["epoch"] = func(v value.Value) value.Value { return value.NewNumeric(v.Micros(), 6) }
		addClockFields(fields)
	}
	return fields
}

// The lengths that the epoch of an interval assumes, in seconds.
const (
	daySeconds   = 86400
	monthSeconds = 30 * daySeconds
	yearSeconds  = 365.25 * daySeconds
)

func intervalFields() map[string]field {
	fields := map[string]field{"epoch": func(v value.Value) value.Value {
		months, days, micros := intervalParts(v)
		return value.AddNumeric(value.NewNumeric(months/12*yearSeconds+months%12*monthSeconds+days*daySeconds, 0), value.NewNumeric(micros, 6))
	}}
	for name, f := range map[string]func(months, days int64) int64{
		"day":        func(_, days int64) int64 { return days },
		"month":      func(months, _ int64) int64 { return months % 12 },
		"year":       func(months, _ int64) int64 { return months / 12 },
		"decade":     func(months, _ int64) int64 { return months / 120 },
		"century":    func(months, _ int64) int64 { return months / 1200 },
		"millennium": func(months, _ int64) int64 { return months / 12000 },
	} {
		fields[name] = func(v value.Value) value.Value {
			months, days, _ := intervalParts(v)
			return value.NewNumeric(f(months, days), 0)
		}
	}
	addClockFields(fields)
	return fields
}

// fractionalField computes date_part in floating point. The order of the operations decides the last bit, and is PostgreSQL's.
func fractionalField(name string, v value.Value) float64 {
	seconds, fraction := clock(v)%value.Minute/value.Second, float64(clock(v)%value.Second)
	switch {
	case name == "second":
		return float64(seconds) + fraction/1e6
	case name == "millisecond":
		return float64(seconds*1000) + fraction/1e3
	case v.Kind() != value.Interval:
		return float64(v.Micros()) / 1e6
	}
	months, days, micros := intervalParts(v)
	return float64(micros)/1e6 + float64(months/12*yearSeconds) + float64(months%12*monthSeconds) + float64(days*daySeconds)
}
