package fileimport

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A timeParser parses the timestamps of one column. All values share one format, which may be inferable from only some
// of them.
type timeParser struct {
	column       string
	unit         time.Duration // unit of numeric timestamps; 0 until inferred
	unitFrom     occurrence
	explicitUnit bool          // the unit is not inferred
	misread      *misreadTimes // nil if the unit was set with ?unit=
	notDates     bool          // 20251221 is not a date, because the column also has values like 20251399
	dates        occurrence
	order        string // dmy or mdy, for 01/02/2025
	orderBy      occurrence
	ambiguous    occurrence // first date that is valid in both orders
	zone         *time.Location
	lastLayout   string // most recent layout that matched
}

func newTimeParser(s Spec, column string) *timeParser {
	unit := s.unitFor(column)
	c := &timeParser{column: column, unit: unit, explicitUnit: unit != 0, order: s.Dates, zone: s.Zone}
	if unit == 0 {
		c.misread = &misreadTimes{}
	}
	return c
}

func (c *timeParser) parse(text string, line int) (time.Time, error) {
	text = strings.TrimSpace(text)
	here := occurrence{line, text}
	if plain.MatchString(text) {
		return c.number(here)
	}
	if c.lastLayout != "" {
		if at, err := time.ParseInLocation(c.lastLayout, text, c.zone); err == nil {
			return at, nil
		}
	}
	if m := slashed.FindStringSubmatch(text); m != nil {
		return c.slashed(here, m)
	}
	return c.text(text)
}

// number parses a date without separators or a Unix timestamp.
func (c *timeParser) number(at occurrence) (time.Time, error) {
	if !c.explicitUnit && !c.notDates {
		if t, ok := compactDate(at.text, c.zone); ok {
			c.dates = first(c.dates, at)
			return t, nil
		}
	}
	hadDates := c.dates.line > 0 && !c.notDates
	c.notDates = true
	if hadDates {
		return time.Time{}, errRescan
	}
	n, ok := new(big.Rat).SetString(at.text)
	if !ok || len(at.text) > 40 {
		return time.Time{}, invalidTimeError(at.text)
	}
	unit := c.unit
	if !c.explicitUnit && n.Sign() != 0 {
		unit = unitOf(n)
		if c.unitFrom.line > 0 && c.unit != unit {
			return time.Time{}, fmt.Errorf("inconsistent timestamp units: %s looks like %s, but %s on line %d looks like %s: %s",
				at.text, units[unit], c.unitFrom.text, c.unitFrom.line, units[c.unit], unitRemedy(c.column))
		}
		c.unit, c.unitFrom = unit, first(c.unitFrom, at)
	}
	n.Mul(n, new(big.Rat).SetInt64(int64(max(unit, 1))))
	ns := new(big.Int).Quo(n.Num(), n.Denom())
	seconds, rest := new(big.Int).DivMod(ns, big.NewInt(1e9), new(big.Int))
	if !seconds.IsInt64() || seconds.Int64() > maxUnixSeconds || seconds.Int64() < -maxUnixSeconds {
		return time.Time{}, invalidTimeError(at.text)
	}
	t := time.Unix(seconds.Int64(), rest.Int64())
	if c.misread != nil {
		number, _ := strconv.ParseFloat(at.text, 64)
		c.misread.observe(suspectTime{at, number, t})
	}
	return t, nil
}

// compactDate parses a date without separators.
func compactDate(text string, zone *time.Location) (time.Time, bool) {
	layout := compactLayouts[len(text)]
	if layout == "" {
		return time.Time{}, false
	}
	t, err := time.ParseInLocation(layout, text, zone)
	return t, err == nil && t.Year() >= 1900 && t.Year() < 2200
}

// maxUnixSeconds is the largest accepted timestamp. Many tools cannot handle later ones.
const maxUnixSeconds = 253402300799 // the end of the year 9999

// compactLayouts holds the date layouts without separators, keyed by length.
var compactLayouts = map[int]string{8: "20060102", 12: "200601021504", 14: "20060102150405"}

var units = map[time.Duration]string{
	time.Second: "seconds", time.Millisecond: "milliseconds", time.Microsecond: "microseconds", time.Nanosecond: "nanoseconds",
}

// unitOf infers the unit of a Unix timestamp from its magnitude. Each unit covers the years 1973 to 5138; smaller
// values are seconds.
func unitOf(n *big.Rat) time.Duration {
	f, _ := new(big.Rat).Abs(n).Float64()
	switch {
	case f < 1e11:
		return time.Second
	case f < 1e14:
		return time.Millisecond
	case f < 1e17:
		return time.Microsecond
	}
	return time.Nanosecond
}

// slashed matches dates like 12/21/2025, where either the day or the month may come first.
var slashed = regexp.MustCompile(`^(\d{1,2})/(\d{1,2})/(\d{4})(.*)$`)

func (c *timeParser) slashed(at occurrence, m []string) (time.Time, error) {
	a, _ := strconv.Atoi(m[1])
	b, _ := strconv.Atoi(m[2])
	order := c.order
	switch {
	case a > 12 && b > 12:
		return time.Time{}, invalidTimeError(at.text)
	case a > 12:
		order = "dmy"
	case b > 12:
		order = "mdy"
	case a != b && order == "":
		c.ambiguous = first(c.ambiguous, at)
	}
	if c.order != "" && order != c.order {
		return time.Time{}, fmt.Errorf("date %q does not match the column's day/month order (%s)", at.text, c.order)
	}
	if order != "" && c.order == "" {
		if c.order, c.orderBy = order, at; c.ambiguous.line > 0 {
			return time.Time{}, errRescan
		}
	}
	if order == "dmy" {
		a, b = b, a
	}
	return c.text(fmt.Sprintf("%s-%02d-%02d%s", m[3], a, b, m[4]))
}

// checkUnambiguous returns an error if the day/month order or the meaning of a number is still unknown after the whole column was read.
func (c *timeParser) checkUnambiguous() error {
	if c.order == "" && c.ambiguous.line > 0 {
		return fmt.Errorf("line %d: ambiguous day/month order in %q: set ?dates=dmy or ?dates=mdy", c.ambiguous.line, c.ambiguous.text)
	}
	if c.misread != nil {
		return c.misread.check(c.column)
	}
	return nil
}

var (
	days        = []string{"2006-01-02", "2006/01/02", "2006.01.02", "2.1.2006", "2 Jan 2006", "2-Jan-2006", "Jan 2, 2006", "Mon, 2 Jan 2006"}
	hours       = []string{"15:04:05", "15:04", "3:04:05 PM", "3:04 PM", "3:04:05PM", "3:04PM", "15"}
	zones       = []string{"", "Z07:00", " Z07:00", "Z0700", " Z0700", "Z07", " UTC", " GMT"}
	timeLayouts = func() (list []string) {
		for _, day := range days {
			list = append(list, day)
			for _, hour := range hours {
				for _, between := range []string{"T", " ", ", "} {
					for _, zone := range zones {
						if hour != "15" || zone != "" {
							list = append(list, day+between+hour+zone)
						}
					}
				}
			}
		}
		return list
	}()
)

// text parses a timestamp in any of timeLayouts, with optional fractional seconds.
func (c *timeParser) text(text string) (time.Time, error) {
	for _, form := range timeLayouts {
		if at, err := time.ParseInLocation(form, text, c.zone); err == nil {
			c.lastLayout = form
			return at, nil
		}
	}
	return time.Time{}, invalidTimeError(text)
}

func invalidTimeError(text string) error {
	if text == "" {
		return errors.New("missing timestamp")
	}
	if n, err := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64); err == nil && isSerialDate(n) {
		return fmt.Errorf("%q is not a valid timestamp, but looks like a spreadsheet's serial number: %s", text, serialDateRemedy)
	}
	return fmt.Errorf("%q is not a valid timestamp", text)
}
