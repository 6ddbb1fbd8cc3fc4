package windowdef

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Validate returns all problems with the window definition as one joined error, or nil. An invalid definition must not
// be used: it never panics, but assigns records to the wrong windows or to none.
func (f Fixed) Validate() error {
	var errs []error
	if f.calendar {
		errs = f.validateCalendar()
	} else {
		errs = f.validateSizes()
	}
	if f.grace < 0 {
		errs = append(errs, fmt.Errorf("window: grace period %v is negative", duration(f.grace)))
	}
	return errors.Join(append(errs, f.fractional.validate()...)...)
}

// validateSizes checks tumbling and hopping windows.
func (f Fixed) validateSizes() []error {
	if f.size <= 0 {
		return []error{fmt.Errorf("window: size %v must be at least one millisecond", duration(f.size))}
	}
	if f.advance <= 0 {
		return []error{fmt.Errorf("window: advance %v must be at least one millisecond", duration(f.advance))}
	}
	if f.advance > f.size {
		return []error{fmt.Errorf("window: advance %v is greater than size %v, so records between two windows would be lost",
			duration(f.advance), duration(f.size))}
	}
	return nil
}

// validateCalendar checks calendar windows.
func (f Fixed) validateCalendar() (errs []error) {
	if f.unit < Day || f.unit > Year {
		errs = append(errs, fmt.Errorf("window: %v is not a calendar unit; use Day, Week, Month, Quarter or Year", f.unit))
	}
	switch f.zone {
	case nil:
		errs = append(errs, errors.New("window: calendar has no time zone; use time.UTC or time.LoadLocation"))
	case time.Local:
		errs = append(errs, errors.New(
			"window: calendar in time.Local depends on the machine it runs on; name the zone with time.LoadLocation"))
	}
	return errs
}

// validate returns an error for each duration that was not a whole number of milliseconds.
func (c fractionalFlags) validate() (errs []error) {
	for i, name := range []string{"size", "advance", "offset", "grace"} {
		if c&(1<<i) != 0 {
			errs = append(errs, fmt.Errorf("window: %s is not a whole number of milliseconds", name))
		}
	}
	return errs
}

// String returns a description such as "tumbling 1m0s offset 3s grace 30s". Equal descriptions mean equal windows. The
// format is stable because it is stored with the state.
func (f Fixed) String() string {
	var b strings.Builder
	switch {
	case f.calendar:
		fmt.Fprintf(&b, "calendar %v %s", f.unit, describeZone(f.zone))
	case f.size == f.advance:
		fmt.Fprintf(&b, "tumbling %v", duration(f.size))
	default:
		fmt.Fprintf(&b, "hopping %v advance %v", duration(f.size), duration(f.advance))
	}
	if f.offset != 0 {
		fmt.Fprintf(&b, " offset %v", duration(f.offset))
	}
	if f.grace != 0 {
		fmt.Fprintf(&b, " grace %v", duration(f.grace))
	}
	return b.String()
}

// describeZone returns the name of zone. For a fixed zone, whose name is arbitrary, it adds the UTC offset.
func describeZone(zone *time.Location) string {
	if zone == nil {
		return "without zone"
	}
	t := time.Unix(0, 0).In(zone)
	from, to := t.ZoneBounds()
	if zone == time.UTC || !from.IsZero() || !to.IsZero() {
		return zone.String()
	}
	return zone.String() + " (UTC" + t.Format("-07:00:00") + ")"
}
