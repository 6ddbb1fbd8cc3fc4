package windowdef

import "time"

// Fixed implements window.Fixed.
type Fixed struct {
	size     int64 // ms; 0 for a calendar
	advance  int64 // ms from one start to the next; 0 for a calendar
	lookback int64 // maximum ms between the starts of the first and last windows that contain a timestamp
	offset   int64 // ms; in [0, advance), or wall-clock time after midnight for a calendar
	grace    int64 // ms

	zone       *time.Location // calendar windows only
	unit       Unit           // calendar windows only
	calendar   bool
	step       int64           // ms; nonzero only for the steps of cumulative calendar windows
	fractional fractionalFlags // durations that were not whole milliseconds, for Validate
}

// fractionalFlags records which durations of a definition were not whole milliseconds.
type fractionalFlags uint8

const (
	fractionalSize fractionalFlags = 1 << iota
	fractionalAdvance
	fractionalOffset
	fractionalGrace
)

// with returns c with bit set if d is not a whole number of milliseconds, and cleared otherwise.
func (c fractionalFlags) with(bit fractionalFlags, d time.Duration) fractionalFlags {
	if isWholeMillis(d) {
		return c &^ bit
	}
	return c | bit
}

// Tumbling implements window.Tumbling.
func Tumbling(size time.Duration) Fixed {
	return Hopping(size, size)
}

// Hopping implements window.Hopping.
func Hopping(size, advance time.Duration) Fixed {
	f := Fixed{size: size.Milliseconds(), advance: advance.Milliseconds()}
	f.fractional = f.fractional.with(fractionalSize, size).with(fractionalAdvance, advance)
	if f.advance > 0 && f.size > 0 {
		f.lookback = (f.size - 1) / f.advance * f.advance
	}
	return f
}

// Calendar implements window.Calendar.
func Calendar(unit Unit, zone *time.Location) Fixed {
	return Fixed{unit: unit, zone: zone, calendar: true}
}

// Offset implements window.Fixed.Offset.
func (f Fixed) Offset(d time.Duration) Fixed {
	f.fractional = f.fractional.with(fractionalOffset, d)
	f.offset = d.Milliseconds()
	if f.advance > 0 {
		f.offset = floorMod(f.offset, f.advance)
	}
	return f
}

// Grace implements window.Fixed.Grace.
func (f Fixed) Grace(d time.Duration) Fixed {
	f.fractional = f.fractional.with(fractionalGrace, d)
	f.grace = d.Milliseconds()
	return f
}

// GraceMs returns how many milliseconds a window stays open after its end to accept out-of-order records, as set by
// [Fixed.Grace].
func (f Fixed) GraceMs() int64 { return f.grace }

// Overlap returns how many hopping windows contain each timestamp, and the interval between window starts in
// milliseconds. For example, one-hour windows that start every 15 minutes give (4, 900000). The count is 1 for tumbling
// and calendar windows, and also if the size is not a multiple of the interval.
func (f Fixed) Overlap() (windows, advance int64) {
	if f.advance <= 0 || f.size%f.advance != 0 {
		return 1, f.advance
	}
	return f.size / f.advance, f.advance
}
