package fileimport

import (
	"fmt"
	"math"
	"time"
)

// misreadTimes finds the numbers of a time column that are probably not Unix times. Spreadsheet dates (46082), dates without separators
// (260301), years, and seconds that are read as milliseconds would all be times between 1970 and early 1973.
//
// Two kinds of columns have such times for a reason: test data that counts from about zero, and real times that span many years.
type misreadTimes struct {
	hasZero        bool
	started        bool // there was a number other than 0
	countsFromZero bool // that number is too small for those forms, or is a round one after a 0
	hasOtherYears  bool
	serial         suspectTime // the first number that could be a spreadsheet date
	other          suspectTime // the first other suspect
}

type suspectTime struct {
	occurrence
	number float64
	readAs time.Time
}

const (
	minSerialDate   = 10_000 // 1927, in days since 1899-12-30
	maxSerialDate   = 80_000 // 2119
	earlyUnixSecond = 1e8    // March 1973; the first number with more digits than 20260301
)

const serialDateRemedy = "format the column as yyyy-mm-dd or yyyy-mm-dd hh:mm:ss, and export it again"

func isSerialDate(n float64) bool { return minSerialDate <= n && n < maxSerialDate }

// observe notes a number that was read as a Unix time without ?unit=.
func (m *misreadTimes) observe(at occurrence, n float64, readAs time.Time) {
	isYear := len(at.text) == 4 && 1900 < n && n < 2100 && n != 2000 // 2000 is more often a round count
	isSmall := 0 <= n && n < minSerialDate && !isYear
	isEarly := 0 <= n && readAs.Unix() < earlyUnixSecond
	_, isDate := compactDate(at.text, time.UTC)
	if n == 0 { // it may also be an empty cell
		m.hasZero = true
		return
	}
	if !m.started {
		isRoundStep := m.hasZero && math.Mod(n, 100) == 0
		m.started, m.countsFromZero = true, isSmall || isRoundStep
	}
	suspect := &m.other
	switch {
	case isSmall:
		return
	case isSerialDate(n):
		suspect = &m.serial
	case !isEarly && !isDate:
		m.hasOtherYears = m.hasOtherYears || n > 0 || n < -minSerialDate // -1 often marks a missing value
		return
	}
	if suspect.line == 0 {
		*suspect = suspectTime{at, n, readAs}
	}
}

// check returns an error for the first suspect of the whole column, unless the other values explain it.
func (m *misreadTimes) check(column string) error {
	s := m.other
	_, isDate := compactDate(s.text, time.UTC)
	cause, fix := "does not look like a Unix time", "write dates as 2026-03-01"
	switch {
	case m.countsFromZero && !isDate:
		return nil
	case m.serial.line > 0:
		s = m.serial
		day := time.Date(1899, 12, 30+int(s.number), 0, 0, 0, 0, time.UTC)
		cause, fix = "looks like a spreadsheet's serial number for "+day.Format(time.DateOnly), serialDateRemedy
	case s.line == 0 || m.hasOtherYears:
		return nil
	case isDate:
		cause, fix = "looks like a date without separators", `write all values of the column as text, such as "2026-03-01"`
	case s.number >= earlyUnixSecond:
		cause, fix = "looks like Unix seconds", "write milliseconds"
	}
	return fmt.Errorf("line %d: column %s: %s %s, and would be read as %s: %s; if it is a Unix time, set ?unit=s or ?unit=ms",
		s.line, column, s.text, cause, s.readAs.UTC().Format(time.RFC3339), fix)
}
