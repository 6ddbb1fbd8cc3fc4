package window

import (
	"time"

	"github.com/weirstream/weir/internal/data/windowdef"
)

// Fixed defines windows whose bounds do not depend on the data. Create one with [Tumbling], [Hopping] or [Calendar];
// the zero value is invalid.
//
// A Fixed is immutable and safe for concurrent use. It is comparable with ==, but calendar windows are equal only if
// they share the same *time.Location, so compare their String results instead.
type Fixed windowdef.Fixed

// Tumbling returns adjacent, non-overlapping windows that start at multiples of size since the Unix epoch. size must be
// a positive whole number of milliseconds.
func Tumbling(size time.Duration) Fixed { return Fixed(windowdef.Tumbling(size)) }

// Hopping returns overlapping windows of the given size that start at multiples of advance since the Unix epoch. Each
// record falls into about size/advance windows. Both must be positive whole numbers of milliseconds, and advance must
// not exceed size. Hopping(d, d) equals Tumbling(d).
func Hopping(size, advance time.Duration) Fixed { return Fixed(windowdef.Hopping(size, advance)) }

// Calendar returns windows that follow the days, weeks, months, quarters or years of a time zone. Their length varies:
// a day with a daylight saving transition has 23 or 25 hours. A day starts at the first instant at or after local
// midnight, and ends when the next day starts.
//
// Use time.UTC or time.LoadLocation for zone. [Fixed.Validate] rejects time.Local, which would make results depend on
// the machine.
func Calendar(unit Unit, zone *time.Location) Fixed {
	return Fixed(windowdef.Calendar(windowdef.Unit(unit), zone))
}

// Offset shifts the start of every window by d, which must be whole milliseconds and may be negative. For calendar
// windows, d is wall-clock time from local midnight: Calendar(Day, zone).Offset(6*time.Hour) starts each day at 06:00
// local time.
func (f Fixed) Offset(d time.Duration) Fixed { return Fixed(windowdef.Fixed(f).Offset(d)) }

// Grace sets the grace period: each window stays open for d after the watermark reaches its end. d must be whole
// milliseconds. The default is zero.
func (f Fixed) Grace(d time.Duration) Fixed { return Fixed(windowdef.Fixed(f).Grace(d)) }

// Validate returns all problems with the definition as one joined error, or nil. Topology.Build reports the same problems.
func (f Fixed) Validate() error { return windowdef.Fixed(f).Validate() }

// String returns a description such as "tumbling 1m0s offset 3s grace 30s".
func (f Fixed) String() string { return windowdef.Fixed(f).String() }

// Unit is the length of a [Calendar] window.
type Unit windowdef.Unit

// Calendar units. Weeks start on Monday, and quarters on the first of January, April, July and October.
const (
	Day     = Unit(windowdef.Day)
	Week    = Unit(windowdef.Week)
	Month   = Unit(windowdef.Month)
	Quarter = Unit(windowdef.Quarter)
	Year    = Unit(windowdef.Year)
)

// String returns the unit's name in lower case.
func (u Unit) String() string { return windowdef.Unit(u).String() }
