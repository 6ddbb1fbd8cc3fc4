package value

import (
	"encoding/binary"
	"math"
	"strconv"
	"strings"
)

// NewInterval returns an interval.
func NewInterval(months, days int32, micros int64) Value {
	v := Value{kind: Interval, x: days, n: micros}
	if months != 0 {
		v.s = string(binary.BigEndian.AppendUint32(make([]byte, 0, 4), uint32(months)))
	}
	return v
}

// CheckedInterval is NewInterval for parts that may be out of range.
func CheckedInterval(months, days, micros int64) (Value, error) {
	if !fitsInt32(months) || !fitsInt32(days) {
		return Value{}, OutOfRange(Interval)
	}
	return NewInterval(int32(months), int32(days), micros), nil
}

// Interval returns the parts of an interval.
func (v Value) Interval() (months, days int32, micros int64) {
	if v.s != "" {
		months = int32(binary.BigEndian.Uint32([]byte(v.s)))
	}
	return months, v.x, v.n
}

// span returns the length by which intervals compare, where a month has 30 days. The microseconds are within a day.
func (v Value) span() (days, micros int64) {
	months, _, _ := v.Interval()
	days, micros = FloorDiv(v.n, Day)
	return days + int64(v.x) + 30*int64(months), micros
}

func appendInterval(dst []byte, v Value) []byte {
	months, days, micros := v.Interval()
	var previous int64
	begin := func(n int64) {
		if previous != 0 {
			dst = append(dst, ' ')
		}
		if n < 0 {
			dst = append(dst, '-')
		} else if previous < 0 {
			dst = append(dst, '+')
		}
		previous = n
	}
	for i, n := range [...]int64{int64(months / 12), int64(months % 12), int64(days)} {
		if n != 0 {
			begin(n)
			dst = append(strconv.AppendUint(dst, magnitude(n), 10), [...]string{" year", " mon", " day"}[i]...)
			if n != 1 {
				dst = append(dst, 's')
			}
		}
	}
	if micros != 0 || previous == 0 {
		begin(micros)
		dst = appendClock(dst, magnitude(micros))
	}
	return dst
}

func appendISOInterval(dst []byte, months, days, micros int64) []byte {
	if months == 0 && days == 0 && micros == 0 {
		return append(dst, "PT0S"...)
	}
	dst = append(dst, 'P')
	for i, n := range [...]int64{months / 12, months % 12, days, micros / Hour, micros % Hour / Minute} {
		if i == 3 && micros != 0 {
			dst = append(dst, 'T')
		}
		if n != 0 {
			dst = append(strconv.AppendInt(dst, n, 10), "YMDHM"[i])
		}
	}
	if micros%Minute != 0 {
		dst = append(appendTrimmedNumeric(dst, NewNumeric(micros%Minute, 6)), 'S')
	}
	return dst
}

// Unit is a unit of time. Exactly one of its three lengths is set.
type Unit struct {
	Name                 string
	Months, Days, Micros int64
}

var units = func() map[string]Unit {
	all := map[string]Unit{}
	for spellings, unit := range map[string]Unit{
		"microsecond microseconds us usec usecs usecond useconds": {Micros: 1},
		"millisecond milliseconds ms msec msecs msecond mseconds": {Micros: 1000},
		"second seconds s sec secs":                               {Micros: Second},
		"minute minutes m min mins":                               {Micros: Minute},
		"hour hours h hr hrs":                                     {Micros: Hour},
		"day days d":                                              {Days: 1},
		"week weeks w":                                            {Days: 7},
		"month months mon mons":                                   {Months: 1},
		"quarter qtr":                                             {Months: 3},
		"year years y yr yrs":                                     {Months: 12},
		"decade decades dec decs":                                 {Months: 120},
		"century centuries c cent":                                {Months: 1200},
		"millennium millenniums millennia mil mils":               {Months: 12000},
	} {
		unit.Name, _, _ = strings.Cut(spellings, " ")
		for spelling := range strings.FieldsSeq(spellings) {
			all[spelling] = unit
		}
	}
	return all
}()

// LookupUnit finds a unit by its name, plural or abbreviation, in any case.
func LookupUnit(name string) (Unit, bool) {
	unit, ok := units[Lower(name)]
	return unit, ok
}

// intervalParser adds up the quantities of an interval's text.
type intervalParser struct {
	cursor
	months, days, micros int64
	overflow             bool
}

func parseInterval(text string) (Value, error) {
	p := intervalParser{cursor: cursor{text}}
	read := p.words
	if p.accept('P') {
		read = p.iso
	}
	if p.rest == "" || !read() {
		return Value{}, errSyntax
	}
	if p.overflow {
		return Value{}, OutOfRange(Interval)
	}
	return CheckedInterval(p.months, p.days, p.micros)
}

func (p *intervalParser) addProduct(total *int64, n, factor int64) {
	product, productOK := Mul64(n, factor)
	sum, sumOK := Add64(*total, product)
	*total, p.overflow = sum, p.overflow || !productOK || !sumOK
}

// add carries a fraction into the smaller parts. That of a year or more is rounded to months.
func (p *intervalParser) add(whole int64, fraction float64, unit Unit) {
	p.addProduct(&p.months, whole, unit.Months)
	p.addProduct(&p.days, whole, unit.Days)
	p.addProduct(&p.micros, whole, unit.Micros)
	if unit.Months > 1 {
		p.addProduct(&p.months, int64(math.RoundToEven(fraction*float64(unit.Months/12)*12)), 1)
		return
	}
	if unit.Micros == 0 {
		days, rest := math.Modf(fraction * float64(30*unit.Months+unit.Days))
		p.addProduct(&p.days, int64(days), 1)
		fraction, unit.Micros = rest, Day
	}
	micros, rest := math.Modf(fraction * float64(unit.Micros))
	p.addProduct(&p.micros, int64(micros+math.RoundToEven(rest)), 1)
}

func (p *intervalParser) quantity() (sign, whole int64, fraction float64, ok bool) {
	sign = p.sign()
	ok = p.atDigit() || len(p.rest) > 1 && p.rest[0] == '.' && isDigit(p.rest[1])
	whole, err := strconv.ParseInt("0"+p.digits(), 10, 64)
	p.overflow = p.overflow || err != nil
	return sign, sign * whole, float64(sign) * p.fraction(), ok
}

// iso reads the ISO 8601 form with designators, after its P.
func (p *intervalParser) iso() bool {
	designators, names := "YMWD", [4]string{"year", "month", "week", "day"}
	for p.rest != "" {
		if p.accept('T') {
			designators, names = "HMS", [4]string{"hour", "minute", "second"}
			continue
		}
		_, whole, fraction, ok := p.quantity()
		if !ok || p.rest == "" {
			return false
		}
		i := strings.Index(designators, p.take(1))
		if i < 0 {
			return false
		}
		p.add(whole, fraction, units[names[i]])
	}
	return true
}

// words reads quantities with units, in which no unit may repeat. A time of day may follow them, and then "ago".
func (p *intervalParser) words() bool {
	seen, hasTime := map[string]bool{}, false
	p.accept('@')
	for p.spaces(); p.rest != "" && !strings.EqualFold(p.rest, "ago"); p.spaces() {
		sign, whole, fraction, ok := p.quantity()
		if !ok {
			return false
		}
		if strings.HasPrefix(p.rest, ":") {
			rest, ok := p.minutesAndSeconds()
			p.addProduct(&p.micros, whole, Hour)
			p.addProduct(&p.micros, sign, rest)
			return ok && !hasTime && fraction == 0 && p.end()
		}
		unit, ok := p.unit()
		if !ok || seen[unit.Name] {
			return false
		}
		seen[unit.Name], hasTime = true, hasTime || unit.Micros != 0
		if unit.Micros == Second && fraction != 0 {
			if seen["millisecond"] || seen["microsecond"] {
				return false
			}
			seen["millisecond"], seen["microsecond"] = true, true
		}
		p.add(whole, fraction, unit)
	}
	return len(seen) > 0 && p.end()
}

// unit reads a unit. Without one, the last number counts seconds, and a number before a time of day counts days.
func (p *intervalParser) unit() (Unit, bool) {
	if p.rest == "" {
		return units["second"], true
	}
	spaced := p.accept(' ')
	p.spaces()
	if name := p.letters(); name != "" {
		unit, ok := LookupUnit(name)
		separated := p.rest == "" || p.rest[0] == ' ' || len(name) == 1 && p.atDigit() // as in 1h30m
		return unit, ok && separated && unit.Name != "quarter"
	}
	return units["day"], spaced && strings.HasPrefix(strings.TrimLeft(p.rest, "+-0123456789"), ":")
}

func (p *intervalParser) end() bool {
	if p.spaces(); p.word("ago") {
		p.overflow = p.overflow || p.micros == math.MinInt64
		p.months, p.days, p.micros = -p.months, -p.days, -p.micros
	}
	return p.rest == ""
}
