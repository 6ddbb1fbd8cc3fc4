package fileimport

import (
	"fmt"
	"net/url"
	"time"
)

// misreadTimes finds the numbers of a time column that may not be Unix times. Spreadsheet dates (46082), dates without separators
// (260301), years, and seconds that are read as milliseconds would all be times between 1970 and early 1973.
//
// Test data and dates of birth have such times too, so one of them only causes a warning. The column is rejected if at least half of its
// numbers look like dates in one of those notations.
type misreadTimes struct {
	numbers int         // other than 0, which may be an empty cell
	dates   int         // numbers that look like dates
	example suspectTime // the first of those, or else the first early time
}

type suspectTime struct {
	occurrence
	number float64
	readAs time.Time
}

// A dateNotation is a way to write a date as a number that would be misread.
type dateNotation struct{ name, remedy string }

const (
	minSerialDate   = 10_000 // 1927, in days since 1899-12-30
	maxSerialDate   = 80_000 // 2119
	earlyUnixSecond = 1e8    // March 1973; the first number with more digits than 20260301
)

const serialDateRemedy = "format the column as yyyy-mm-dd or yyyy-mm-dd hh:mm:ss, and export it again"

var (
	serialNotation  = &dateNotation{"a spreadsheet's serial number", serialDateRemedy}
	compactNotation = &dateNotation{"a date without separators", `write all values of the column as text, such as "2026-03-01"`}
	yearNotation    = &dateNotation{"a year", compactNotation.remedy}
	secondsNotation = &dateNotation{"Unix seconds", "write milliseconds"}
)

func isSerialDate(n float64) bool { return minSerialDate <= n && n < maxSerialDate }

func serialDate(n float64) time.Time { return time.Date(1899, 12, 30+int(n), 0, 0, 0, 0, time.UTC) }

// isUsualDate limits the notations in which every number is a date. A wider range would reject more counters, such as 30000 and 60000.
func isUsualDate(t time.Time) bool { return 1990 <= t.UTC().Year() && t.UTC().Year() < 2060 }

func isShortDate(text string) bool {
	_, ok := compactDate("20"+text, time.UTC)
	return len(text) == 6 && ok
}

func (s suspectTime) isEarly() bool { return s.number > 0 && s.readAs.Unix() < earlyUnixSecond }

// notation returns nil if the number does not look like a date.
func (s suspectTime) notation() *dateNotation {
	_, isCompact := compactDate(s.text, time.UTC)
	switch n := s.number; {
	case isCompact:
		return compactNotation
	case !s.isEarly():
		return nil
	case isShortDate(s.text):
		return compactNotation
	case isSerialDate(n) && isUsualDate(serialDate(n)):
		return serialNotation
	case len(s.text) == 4 && 1900 < n && n < 2100 && n != 2000: // 2000 is more often a round count
		return yearNotation
	case isUsualDate(time.Unix(int64(n), 0)):
		return secondsNotation
	}
	return nil
}

// observe notes a number that was read as a Unix time without ?unit=.
func (m *misreadTimes) observe(s suspectTime) {
	if s.number == 0 {
		return
	}
	m.numbers++
	switch {
	case s.notation() != nil:
		if m.dates == 0 {
			m.example = s
		}
		m.dates++
	case s.isEarly() && m.example.line == 0:
		m.example = s
	}
}

// check returns an error if at least half of the column's numbers look like dates.
func (m *misreadTimes) check(column string) error {
	if m.dates == 0 || 2*m.dates < m.numbers {
		return nil
	}
	s, notation := m.example, m.example.notation()
	name := notation.name
	if notation == serialNotation {
		name += " for " + serialDate(s.number).Format(time.DateOnly)
	}
	return fmt.Errorf("line %d: column %s: %s looks like %s, and would be read as %s: %s; if it is a Unix time, %s",
		s.line, column, s.text, name, s.readAs.UTC().Format(time.RFC3339), notation.remedy, unitRemedy(column))
}

// warning returns the notice for a column that passed check, or "" if it has no suspect.
func (m *misreadTimes) warning(column string) string {
	s := m.example
	if s.line == 0 {
		return ""
	}
	return fmt.Sprintf("line %d: column %s: %s is loaded as %s; if it is a spreadsheet date, %s; if it is a Unix time, %s",
		s.line, column, s.text, s.readAs.UTC().Format(time.RFC3339), serialDateRemedy, unitRemedy(column))
}

// unitRemedy names the column, because the file's other time columns may have other units.
func unitRemedy(column string) string {
	return fmt.Sprintf("set ?unit=%[1]s:s or ?unit=%[1]s:ms", url.QueryEscape(column))
}
