package value

import (
	"errors"
	"math"
	"time"
)

// Durations in microseconds, and the Micros of the infinite dates and timestamps.
const (
	Second int64 = 1e6
	Minute       = 60 * Second
	Hour         = 60 * Minute
	Day          = 24 * Hour

	PlusInfinity  int64 = math.MaxInt64
	MinusInfinity int64 = math.MinInt64
)

// The range starts with PostgreSQL's, on 4714-11-24 BC. It ends with 294246, the last whole year that an int64 reaches from 1970.
const (
	firstDay = -2440588
	endDay   = 106751982
)

var errDateField = errors.New("date/time field value out of range")

// NewTimestamp returns a Date, Timestamp or TimestampTZ for microseconds since 1970. A date drops the time of day.
func NewTimestamp(kind Kind, micros int64) Value {
	v := Value{kind: kind, n: micros}
	if kind == Date && v.IsFinite() {
		_, clock := FloorDiv(micros, Day)
		v.n -= clock
	}
	return v
}

// CheckedTimestamp is NewTimestamp for a finite time that may be out of range.
func CheckedTimestamp(kind Kind, micros int64) (Value, error) {
	if micros < firstDay*Day || micros >= endDay*Day {
		return Value{}, OutOfRange(kind)
	}
	return NewTimestamp(kind, micros), nil
}

// FromTime is CheckedTimestamp for a time.Time. It drops the digits beyond microseconds.
func FromTime(kind Kind, t time.Time) (Value, error) {
	if s := t.Unix(); s < firstDay*86400 || s >= endDay*86400 {
		return Value{}, OutOfRange(kind)
	}
	return NewTimestamp(kind, t.UnixMicro()), nil
}

// MakeDate returns the start of a day, as a date. Negative years are BC, and there is no year 0.
func MakeDate(year, month, day int64) (Value, error) {
	if year == 0 || month < 1 || month > 12 || day < 1 || day > 31 {
		return Value{}, errDateField
	}
	if year < 0 {
		year++
	}
	t := time.Date(int(year), time.Month(month), int(day), 0, 0, 0, 0, time.UTC)
	if day > 28 && t.Day() != int(day) {
		return Value{}, errDateField
	}
	return FromTime(Date, t)
}

// Micros returns a date or timestamp as microseconds since 1970, PlusInfinity or MinusInfinity.
func (v Value) Micros() int64 { return v.n }

// Time returns a finite date or timestamp in UTC.
func (v Value) Time() time.Time { return time.UnixMicro(v.n).UTC() }

func parseTimestamp(kind Kind, text string) (Value, error) {
	c := cursor{text}
	if !c.atDigit() {
		return parseNamedTime(kind, text)
	}
	year, month, day := c.number(4, 7), c.field('-'), c.field('-')
	if year < 0 || month < 0 || day < 0 {
		return Value{}, errSyntax
	}
	var clock, offset int64
	if c.spaces(); c.accept('T') || c.accept('t') || c.atDigit() {
		hour := c.number(1, 2)
		rest, clockOK := c.minutesAndSeconds()
		c.spaces()
		var zoneOK bool
		offset, zoneOK = c.zoneOffset()
		if clock = hour*Hour + rest; hour < 0 || !clockOK || !zoneOK || clock > Day {
			return Value{}, errSyntax
		}
	}
	if c.spaces(); c.word("BC") {
		year = -year
	} else {
		c.word("AD")
	}
	if c.rest != "" {
		return Value{}, errSyntax
	}
	date, err := MakeDate(year, month, day)
	if err != nil || kind == Date {
		return date, err
	}
	if kind == TimestampTZ {
		clock -= offset
	}
	return CheckedTimestamp(kind, date.n+clock)
}

func parseNamedTime(kind Kind, text string) (Value, error) {
	switch Lower(text) {
	case "infinity":
		return NewTimestamp(kind, PlusInfinity), nil
	case "-infinity":
		return NewTimestamp(kind, MinusInfinity), nil
	case "epoch":
		return NewTimestamp(kind, 0), nil
	}
	return Value{}, errSyntax
}

// zoneOffset reads an optional Z, UTC, GMT, +HH, +HHMM or +HH:MM[:SS].
func (c *cursor) zoneOffset() (micros int64, ok bool) {
	if c.rest == "" || c.word("Z") || c.word("UTC") || c.word("GMT") || c.rest[0] != '+' && c.rest[0] != '-' {
		return 0, true
	}
	sign, digits := c.sign(), c.digits()
	var hour, minute, second int64
	switch len(digits) {
	case 1, 2:
		if hour = decimal(digits); c.accept(':') {
			if minute = c.number(1, 2); c.accept(':') {
				second = c.number(1, 2)
			}
		}
	case 4:
		hour, minute = decimal(digits[:2]), decimal(digits[2:])
	default:
		return 0, false
	}
	return sign * (hour*Hour + minute*Minute + second*Second), hour < 16 && min(minute, second) >= 0 && max(minute, second) < 60
}

func appendTimestamp(dst []byte, v Value, separator byte, zone string) []byte {
	switch v.n {
	case PlusInfinity:
		return append(dst, "infinity"...)
	case MinusInfinity:
		return append(dst, "-infinity"...)
	}
	year, month, day := v.Time().Date()
	ofEra := max(year, 1-year)
	dst = appendPair(AppendPadded(dst, int64(ofEra/100), 2), uint8(ofEra%100))
	dst = appendPair(append(dst, '-'), uint8(month))
	dst = appendPair(append(dst, '-'), uint8(day))
	if v.kind != Date {
		_, clock := FloorDiv(v.n, Day)
		dst = appendClock(append(dst, separator), uint64(clock))
	}
	if v.kind == TimestampTZ {
		dst = append(dst, zone...)
	}
	if year <= 0 {
		dst = append(dst, " BC"...)
	}
	return dst
}

// appendPair appends a number below 100 as two digits.
func appendPair(dst []byte, n uint8) []byte { return append(dst, '0'+n/10, '0'+n%10) }

func appendClock(dst []byte, micros uint64) []byte {
	seconds := int64(micros / 1e6)
	dst = AppendPadded(dst, seconds/3600, 2)
	dst = appendPair(append(dst, ':'), uint8(seconds/60%60))
	dst = appendPair(append(dst, ':'), uint8(seconds%60))
	if fraction := micros % 1e6; fraction != 0 {
		for dst = append(dst, '.'); fraction != 0; fraction = fraction % 1e5 * 10 {
			dst = append(dst, byte('0'+fraction/1e5))
		}
	}
	return dst
}
