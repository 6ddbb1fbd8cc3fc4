package cdc

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Numeric reads any value of a numeric or floating-point column without rounding. It is the number as text, such as "1.50", or "NaN",
// "Infinity" or "-Infinity", which json.Number and float64 reject. NULL leaves it empty.
type Numeric string

func (n Numeric) isSpecial() bool { return n == "NaN" || n == "Infinity" || n == "-Infinity" }

// UnmarshalJSON implements json.Unmarshaler.
func (n *Numeric) UnmarshalJSON(data []byte) error {
	if special := Numeric(strings.Trim(string(data), `"`)); special.isSpecial() {
		*n = special
		return nil
	}
	return json.Unmarshal(data, (*json.Number)(n))
}

// MarshalJSON writes the value as the source does.
func (n Numeric) MarshalJSON() ([]byte, error) {
	switch {
	case n == "":
		return []byte("null"), nil
	case n.isSpecial():
		return json.Marshal(string(n))
	}
	return json.Marshal(json.Number(n))
}

// Time reads any value of a timestamptz, timestamp or date column, including infinity and the years before 1 and after 9999, which
// time.Time rejects. A value without a time zone is taken as UTC.
type Time struct {
	Time     time.Time // zero if the value is infinite; its year is 0 for 1 BC
	Infinity int       // 1 for 'infinity', -1 for '-infinity', and otherwise 0
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *Time) UnmarshalJSON(data []byte) error {
	var text *string
	if err := json.Unmarshal(data, &text); err != nil || text == nil {
		return err
	}
	parsed, err := parseTime(*text)
	if err == nil {
		*t = parsed
	}
	return err
}

func parseTime(text string) (Time, error) {
	switch text {
	case "infinity":
		return Time{Infinity: 1}, nil
	case "-infinity":
		return Time{Infinity: -1}, nil
	}
	rest, isBC := strings.CutSuffix(text, " BC")
	digits, rest, _ := strings.Cut(strings.TrimSuffix(rest, "Z"), "-")
	if !strings.Contains(rest, "T") {
		rest += "T00:00:00"
	}
	year, errYear := strconv.ParseInt(digits, 10, 32)
	inYear, err := time.Parse("01-02T15:04:05", rest) // in the year 0, which has a 29 February
	if errYear != nil || err != nil {
		return Time{}, fmt.Errorf("cdc: %q is not a date or timestamp", text)
	}
	if isBC {
		year = 1 - year
	}
	return Time{Time: inYear.AddDate(int(year), 0, 0)}, nil
}

// MarshalJSON writes the value as the source writes a timestamptz.
func (t Time) MarshalJSON() ([]byte, error) {
	switch {
	case t.Infinity > 0:
		return []byte(`"infinity"`), nil
	case t.Infinity < 0:
		return []byte(`"-infinity"`), nil
	}
	utc, era := t.Time.UTC(), ""
	year := utc.Year()
	if year < 1 {
		year, era = 1-year, " BC"
	}
	return fmt.Appendf(nil, `"%04d-%s%s"`, year, utc.Format("01-02T15:04:05.999999999Z"), era), nil
}
