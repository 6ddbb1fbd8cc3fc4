package expr

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/streamsql/internal/value"
)

var errTimeField = errors.New("date/time field value out of range")

func prepareToTimestamp(format string) (unaryFunc, error) {
	steps, err := parseInputFormat(format)
	return func(text value.Value) (value.Value, error) {
		r := timeReader{text: text.Text()}
		t, err := r.read(steps)
		if err != nil {
			return null, fmt.Errorf("to_timestamp cannot read %.64q as %q: %w", r.text, format, err)
		}
		return t, nil
	}, err
}

// A timeReader reads one text as leniently as PostgreSQL does: any separator matches any other or none, other characters of the format
// skip one character each, and the text may end before or after the format.
type timeReader struct {
	text    string
	at      int
	surplus int // the characters skipped since the last field, less those that the format has there

	fields            [fieldCount]int // 0 if absent
	twelveHours, west bool
}

func (r *timeReader) read(steps []inputStep) (value.Value, error) {
	for i, step := range steps {
		if r.at == len(r.text) {
			break
		}
		if i == 0 || step.field != noField {
			r.skipSpaces()
		}
		if step.field == noField {
			r.skipCharacter(step)
			continue
		}
		start, fixedWidth := r.at, step.padded && i+1 < len(steps) && steps[i+1].isNumber
		if !r.readField(step.inputPattern, fixedWidth) {
			return null, fmt.Errorf("invalid value %.12q for %s", r.text[start:], step.name)
		}
		r.surplus = 0
		r.skipSpaces()
	}
	return r.timestamp()
}

// accept consumes the next byte if it is in a set.
func (r *timeReader) accept(set string) bool {
	if r.at == len(r.text) || strings.IndexByte(set, r.text[r.at]) < 0 {
		return false
	}
	r.at++
	return true
}

func (r *timeReader) skipSpaces() {
	for r.accept(whitespace) {
		r.surplus++
	}
}

func (r *timeReader) skipCharacter(step inputStep) {
	next, size := utf8.DecodeRuneInString(r.text[r.at:])
	skips := r.surplus <= 0
	if step.separator {
		skips = isSeparator(next)
	}
	if skips {
		r.at += size
	} else {
		r.surplus--
	}
}

func (r *timeReader) readField(p inputPattern, fixedWidth bool) bool {
	r.twelveHours = r.twelveHours || p.twelveHours
	if p.words != nil {
		return r.readWord(p)
	}
	if p.field == zoneHourField && (r.accept("+-") || r.surplus > 0) { // a separator may have taken the sign
		r.west = r.text[r.at-1] == '-'
	}
	r.skipSpaces()
	start := r.at
	if fixedWidth {
		r.at += p.digits
	} else {
		r.accept("+-")
		for r.accept("0123456789") {
		}
	}
	if r.at > len(r.text) {
		return false
	}
	n, err := strconv.ParseInt(r.text[start:r.at], 10, 32)
	r.fields[p.field] = p.complete(int(n), r.at-start)
	return err == nil
}

func (r *timeReader) readWord(p inputPattern) bool {
	for i, word := range p.words {
		if end := r.at + len(word); end <= len(r.text) && strings.EqualFold(r.text[r.at:end], word) {
			r.fields[p.field], r.at = i+1, end
			return true
		}
	}
	return false
}

// complete adds the digits that a number of some length has left out: zeros to a fraction, and those nearest to 2020 to a short year.
func (p inputPattern) complete(n, length int) int {
	switch isShortYear := p.field == yearField && p.digits == 2 && length < 4; {
	case p.field == milliField || p.field == microField:
		for range p.digits - length {
			n *= 10
		}
	case isShortYear && n >= 520:
		n += 1000
	case isShortYear && n >= 70 && n < 100:
		n += 1900
	case isShortYear:
		n += 2000
	}
	return n
}

var largestFields = [fieldCount]int{
	monthField: 12, dayField: 31, hourField: 23, minuteField: 59, secondField: 59, zoneHourField: 15, zoneMinuteField: 59,
}

func (r *timeReader) timestamp() (value.Value, error) {
	f := r.fields
	if r.twelveHours {
		if f[hourField] < 1 || f[hourField] > 12 {
			return null, fmt.Errorf("hour %d is invalid for the 12-hour clock; use HH24", f[hourField])
		}
		f[hourField] = f[hourField]%12 + f[meridiemField]/2*12
	}
	for field, largest := range largestFields {
		if largest > 0 && (f[field] < 0 || f[field] > largest) {
			return null, errTimeField
		}
	}
	year, day, micros := f[yearField], cmp.Or(f[dayField], 1), f[milliField]*1000+f[microField]
	if year < 0 { // BC
		year++
	}
	t := time.Date(year, time.Month(cmp.Or(f[monthField], 1)), day, f[hourField], f[minuteField], f[secondField], 0, time.UTC)
	beyondMonth := t.Day() != day && f[yearField] != 0 // without a year, PostgreSQL continues into the next month
	if beyondMonth || micros < 0 || micros >= 1e6 {
		return null, errTimeField
	}
	offset := time.Duration(f[zoneHourField]*60+f[zoneMinuteField]) * time.Minute
	if r.west {
		offset = -offset
	}
	return value.FromTime(value.TimestampTZ, t.Add(time.Duration(micros)*time.Microsecond-offset))
}
