package windowdef

import "math"

// First returns the start of the earliest window that contains ts. All times are in Unix milliseconds. To iterate over
// the windows that contain ts:
//
//	for start := f.First(ts); start <= ts; start = f.Next(start) { ... f.EndOf(start) ... }
//
// ts must be less than math.MaxInt64, or the loop would not end. Windows that would start before math.MinInt64 do not
// exist; if no window contains ts, First(ts) > ts. Window ends are capped at math.MaxInt64.
func (f Fixed) First(ts int64) int64 {
	last := f.Last(ts)
	if f.lookback == 0 {
		return last
	}
	return f.firstOf(ts, last)
}

// firstOf returns the start of the earliest hopping window that contains ts, given the start of the latest.
func (f Fixed) firstOf(ts, last int64) int64 {
	first := last - f.lookback
	if ts-first >= f.size {
		first += f.advance // size is not a multiple of advance, and ts is past the end of that window
	}
	if first > ts {
		return f.Last(math.MinInt64) // underflow: use the first window that exists
	}
	return first
}

// Last returns the start of the latest window that contains ts. It equals First(ts) unless windows overlap.
func (f Fixed) Last(ts int64) int64 {
	if f.advance <= 0 {
		return f.calendarStart(ts)
	}
	into := ts%f.advance - f.offset // greater than -2*advance, so two branch-free corrections make it non-negative
	into += f.advance & (into >> 63)
	into += f.advance & (into >> 63)
	start := ts - into
	if start > ts {
		start += f.advance // underflow: no window contains ts
	}
	return start
}

// Next takes the start time of a window and returns the start time of the following window, or math.MaxInt64 if there
// is none. Times are in Unix milliseconds.
func (f Fixed) Next(start int64) int64 {
	if f.advance <= 0 {
		return f.calendarEnd(start)
	}
	return satAdd(start, f.advance)
}

// EndOf returns the exclusive end of the window with the given start.
func (f Fixed) EndOf(start int64) int64 {
	if f.advance <= 0 {
		return f.calendarEnd(start)
	}
	return satAdd(start, f.size)
}

// ClosesAt returns the watermark that closes the window with the given start: its end plus the grace period.
func (f Fixed) ClosesAt(start int64) int64 {
	return satAdd(f.EndOf(start), f.grace)
}

// Late reports whether a record arrived too late for the window that begins at start. carried is the watermark of the
// record's source partition when the record was read. The record is late if that watermark has reached the window's end
// plus the grace period.
func (f Fixed) Late(start, carried int64) bool {
	return f.ClosesAt(start) <= carried
}
