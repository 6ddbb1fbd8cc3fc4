package expr

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// A timeField is a part of a time that to_timestamp reads.
type timeField int

const (
	noField timeField = iota
	yearField
	monthField
	dayField
	weekdayField // ignored
	hourField
	meridiemField // 1 for AM, 2 for PM
	minuteField
	secondField
	milliField
	microField
	zoneHourField
	zoneMinuteField
	fieldCount
)

// An inputPattern reads a number, or one of some words as its position from 1.
type inputPattern struct {
	field       timeField
	digits      int
	words       []string
	twelveHours bool
}

var inputPatterns = map[string]inputPattern{
	"YYYY": {field: yearField, digits: 4},
	"YY":   {field: yearField, digits: 2},
	"MM":   {field: monthField, digits: 2},
	"MON":  {field: monthField, words: strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec")},
	"MONTH": {
		field: monthField, words: strings.Fields("january february march april may june july august september october november december"),
	},
	"DD":   {field: dayField, digits: 2},
	"DY":   {field: weekdayField, words: strings.Fields("sun mon tue wed thu fri sat")},
	"DAY":  {field: weekdayField, words: strings.Fields("sunday monday tuesday wednesday thursday friday saturday")},
	"HH24": {field: hourField, digits: 2},
	"HH12": {field: hourField, digits: 2, twelveHours: true},
	"HH":   {field: hourField, digits: 2, twelveHours: true},
	"AM":   {field: meridiemField, words: []string{"am", "pm"}, twelveHours: true},
	"PM":   {field: meridiemField, words: []string{"am", "pm"}, twelveHours: true},
	"MI":   {field: minuteField, digits: 2},
	"SS":   {field: secondField, digits: 2},
	"MS":   {field: milliField, digits: 3},
	"US":   {field: microField, digits: 6},
	"TZH":  {field: zoneHourField, digits: 2},
	"TZM":  {field: zoneMinuteField, digits: 2},
}

// An inputStep is a pattern of a format, or one other character.
type inputStep struct {
	inputPattern
	name      string // of the pattern
	padded    bool   // the pattern has no prefix FM
	separator bool   // a space or punctuation outside quotes
	isNumber  bool   // a padded number directly before this step has exactly its digits
}

func isDigit(r rune) bool { return r >= '0' && r <= '9' }

func isSeparator(r rune) bool {
	return strings.ContainsRune(whitespace, r) || (r > ' ' && r <= '~' && !isAlphanumeric(r))
}

func parseInputFormat(format string) (steps []inputStep, err error) {
	if len(format) > maxFormatBytes {
		return nil, fmt.Errorf("the format exceeds the limit of %d bytes", maxFormatBytes)
	}
	var seen [fieldCount]bool
	for rest := format; rest != ""; {
		next, size := nextInputSteps(rest)
		if size == 0 {
			return nil, fmt.Errorf("format %q is not supported at %.8q; use YYYY, YY, MM, Month, Mon, DD, Day, Dy, HH24, HH12, MI, SS, MS, US, "+
				"AM, TZH, TZM and FM, and put other text in double quotes", format, rest)
		}
		for _, step := range next {
			if step.field != noField && seen[step.field] {
				return nil, fmt.Errorf("format %q reads a field again at %.8q; use each part of the date and time only once, "+
					"with MM for months and MI for minutes", format, rest)
			}
			seen[step.field] = true
		}
		steps, rest = append(steps, next...), rest[size:]
	}
	return steps, nil
}

// nextInputSteps returns the steps of a pattern, a character or a quoted text. The size is 0 for what is not supported.
func nextInputSteps(format string) (steps []inputStep, size int) {
	if name := format[:min(3, len(format))]; name == "TZH" || name == "TZM" { // to_char lacks these
		return []inputStep{{inputPattern: inputPatterns[name], name: name, padded: true, isNumber: name == "TZM"}}, len(name)
	}
	step, size := nextFormatStep(format)
	name := strings.TrimPrefix(value.Upper(format[:size]), "FM")
	switch pattern, first := inputPatterns[name], rune(format[0]); {
	case pattern.field != noField:
		return []inputStep{{inputPattern: pattern, name: name, padded: step.padded, isNumber: pattern.digits > 0}}, size
	case first == '"' || first == 'Z' || isDigit(first):
		for _, r := range step.text {
			steps = append(steps, inputStep{isNumber: isDigit(r)})
		}
		return steps, size
	case isSeparator(first):
		return []inputStep{{separator: true}}, size
	}
	return nil, 0
}
