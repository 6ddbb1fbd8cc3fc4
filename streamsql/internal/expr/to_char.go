package expr

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// formatPart appends a part of a formatted time. The prefix FM turns padding off.
type formatPart func(dst []byte, t time.Time, padded bool) []byte

const (
	maxFormatBytes = 1000
	longestPattern = len("MONTH")
)

// formatPatterns has all of PostgreSQL's patterns, so that none is mistaken for text or for shorter ones. Unsupported ones are nil.
var formatPatterns = func() map[string]formatPart {
	year := func(t time.Time) int { return max(t.Year(), 1-t.Year()) }
	hour12 := digits(2, func(t time.Time) int { return (t.Hour()+11)%12 + 1 })
	upper := map[string]formatPart{
		"YYYY": digits(4, year),
		"YY":   digits(2, func(t time.Time) int { return year(t) % 100 }),
		"IYYY": digits(4, func(t time.Time) int { y, _ := t.ISOWeek(); return max(y, 1-y) }),
		"Q":    digits(1, calendarFields["quarter"]),
		"MM":   digits(2, calendarFields["month"]),
		"IW":   digits(2, calendarFields["week"]),
		"WW":   digits(2, func(t time.Time) int { return (t.YearDay() + 6) / 7 }),
		"DDD":  digits(3, time.Time.YearDay),
		"DD":   digits(2, time.Time.Day),
		"D":    digits(1, func(t time.Time) int { return int(t.Weekday()) + 1 }),
		"ID":   digits(1, calendarFields["isodow"]),
		"HH24": digits(2, time.Time.Hour),
		"HH12": hour12,
		"HH":   hour12,
		"MI":   digits(2, time.Time.Minute),
		"SS":   digits(2, time.Time.Second),
		"MS": func(dst []byte, t time.Time, _ bool) []byte {
			return value.AppendPadded(dst, int64(t.Nanosecond()/1e6), 3)
		},
		"US": func(dst []byte, t time.Time, _ bool) []byte {
			return value.AppendPadded(dst, int64(t.Nanosecond()/1e3), 6)
		},
	}
	for name := range strings.FieldsSeq("A.D. A.M. AD B.C. BC CC FF FM FX I IDDD J OF P.M. RM SSSS TM TZ W Y YYY") {
		upper[name] = nil
	}
	all := map[string]formatPart{}
	for name, part := range upper {
		all[name], all[value.Lower(name)] = part, part
	}
	for _, spell := range []func(string) string{value.Upper, value.Lower, strings.Clone} {
		all[spell("Month")], all[spell("Mon")] = word("January", 9, spell), word("Jan", 3, spell)
		all[spell("Day")], all[spell("Dy")] = word("Monday", 9, spell), word("Mon", 3, spell)
		all[spell("AM")], all[spell("PM")] = word("PM", 2, spell), word("PM", 2, spell)
	}
	return all
}()

func digits(width int, read func(time.Time) int) formatPart {
	return func(dst []byte, t time.Time, padded bool) []byte {
		if !padded {
			return value.AppendPadded(dst, int64(read(t)), 1)
		}
		return value.AppendPadded(dst, int64(read(t)), width)
	}
}

func word(layout string, width int, spell func(string) string) formatPart {
	return func(dst []byte, t time.Time, padded bool) []byte {
		text := spell(t.Format(layout))
		if dst = append(dst, text...); padded {
			dst = append(dst, strings.Repeat(" ", width-len(text))...)
		}
		return dst
	}
}

// formatStep is a pattern, or else literal text.
type formatStep struct {
	part   formatPart
	padded bool
	text   string
}

func prepareToChar(format string) (unaryFunc, error) {
	if len(format) > maxFormatBytes {
		return nil, fmt.Errorf("the format exceeds the limit of %d bytes", maxFormatBytes)
	}
	var steps []formatStep
	for rest := format; rest != ""; {
		step, size := nextFormatStep(rest)
		if size == 0 {
			return nil, fmt.Errorf("format %q is not supported at %.8q; use YYYY, YY, IYYY, Q, MM, Month, Mon, IW, WW, DDD, DD, D, ID, Day, Dy, "+
				"HH24, HH12, MI, SS, MS, US, AM and FM, and put other text in double quotes", format, rest)
		}
		steps, rest = append(steps, step), rest[size:]
	}
	return func(v value.Value) (value.Value, error) {
		if format == "" || !v.IsFinite() {
			return null, nil
		}
		out, t := make([]byte, 0, len(format)), v.Time()
		for _, step := range steps {
			if out = append(out, step.text...); step.part != nil {
				out = step.part(out, t, step.padded)
			}
		}
		return value.NewText(string(out)), nil
	}, nil
}

// nextFormatStep returns a size of 0 for what is not supported.
func nextFormatStep(format string) (step formatStep, size int) {
	if format[0] == '"' {
		text, _, closed := strings.Cut(format[1:], `"`)
		if !closed || strings.Contains(text, `\`) {
			return step, 0
		}
		return formatStep{text: text}, len(text) + 2
	}
	start := 0
	if strings.HasPrefix(format, "FM") || strings.HasPrefix(format, "fm") {
		start = 2
	}
	for end := min(start+longestPattern, len(format)); end > start; end-- {
		if part, known := formatPatterns[format[start:end]]; known {
			if suffix := format[end:min(end+2, len(format))]; part == nil || suffix == "TH" || suffix == "th" || suffix == "SP" {
				return step, 0
			}
			return formatStep{part: part, padded: start == 0}, end
		}
	}
	if start > 0 || format[0] == '\\' {
		return step, 0
	}
	return formatStep{text: format[:1]}, 1
}
