package joindef

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// Side implements join.Side.
type Side byte

// Join sides. Left is the stream on which the join method is called.
const (
	Left Side = iota
	Right
)

// Other returns the opposite side.
func (s Side) Other() Side { return 1 - s }

// Window implements join.Window.
type Window struct {
	before, after, grace int64 // ms
	fractional           bool  // a duration was not a whole number of milliseconds
	keepsTime            bool  // pairs have the event time of timeSide
	timeSide             Side
}

// Within implements join.Within.
func Within(d time.Duration) Window { return Between(d, d) }

// Between implements join.Between.
func Between(before, after time.Duration) Window {
	return Window{before: before.Milliseconds(), after: after.Milliseconds(), fractional: isFractional(before) || isFractional(after)}
}

// foreverMs is the bound of Forever. It exceeds the distance between any two event times, which lie in the years 1 to 9999, and
// any time.Duration. Unlike math.MaxInt64, it can be added to a timestamp.
const foreverMs = 1 << 50

// Forever implements join.Forever.
func Forever() Window { return Window{before: foreverMs, after: foreverMs} }

// Grace implements join.Window.Grace.
func (w Window) Grace(d time.Duration) Window {
	w.grace, w.fractional = d.Milliseconds(), w.fractional || isFractional(d)
	return w
}

// KeepTime implements join.Window.KeepTime.
func (w Window) KeepTime(s Side) Window {
	w.keepsTime, w.timeSide = true, s
	return w
}

func isFractional(d time.Duration) bool { return d%time.Millisecond != 0 }

// GraceMs returns how many extra milliseconds the join buffers records to wait for out-of-order matches, as set by
// [Window.Grace].
func (w Window) GraceMs() int64 { return w.grace }

// ReachMs returns how far ahead in event time, in milliseconds, a record from side s of the join can find a match. For
// Between(before, after), that is after for the left side and before for the right side, but never less than zero.
func (w Window) ReachMs(s Side) int64 {
	if s == Left {
		return max(w.after, 0)
	}
	return max(w.before, 0)
}

// Matches reports whether a left and a right timestamp, in milliseconds, are within the window.
func (w Window) Matches(left, right int64) bool {
	lo, hi := w.Range(Left, left)
	return lo <= right && right <= hi
}

// Range returns the timestamps that a record can be joined with. A record from side s with timestamp ms matches records
// from the opposite side whose timestamps are in [lo, hi]. All times are in Unix milliseconds.
func (w Window) Range(s Side, ms int64) (lo, hi int64) {
	before, after := w.before, w.after
	if s == Right {
		before, after = after, before
	}
	return satAdd(ms, -before), satAdd(ms, after)
}

// OverAt returns the watermark at which a buffered record expires and can no longer be joined. s is the record's side
// of the join, and ms is its timestamp in Unix milliseconds. The result is ms + ReachMs(s) + GraceMs() + 1.
func (w Window) OverAt(s Side, ms int64) int64 {
	return satAdd(satAdd(ms, w.ReachMs(s)+w.grace), 1)
}

// satAdd returns a+b, saturating at the limits of int64.
func satAdd(a, b int64) int64 {
	switch sum := a + b; {
	case b >= 0 && sum < a:
		return math.MaxInt64
	case b < 0 && sum > a:
		return math.MinInt64
	default:
		return sum
	}
}

// Validate returns all problems with the window as one joined error, or nil. An invalid Window must not be used.
func (w Window) Validate() error {
	var errs []error
	if w.before+w.after < 0 {
		errs = append(errs, fmt.Errorf("join: the window from %v before to %v after is empty, so no records can match; "+
			"the sum of the two durations must not be negative", ms(w.before), ms(w.after)))
	}
	if w.grace < 0 {
		errs = append(errs, fmt.Errorf("join: grace period %v is negative", ms(w.grace)))
	}
	if w.timeSide > Right {
		errs = append(errs, fmt.Errorf("join: invalid KeepTime side %d: use join.Left or join.Right", w.timeSide))
	}
	if w.before == foreverMs && w.grace != 0 {
		errs = append(errs, errors.New("join: no record is late for Forever, whose window never closes, "+
			"so it takes no grace period: remove Grace"))
	}
	if w.before == foreverMs && w.keepsTime {
		errs = append(errs, errors.New("join: KeepTime would hold back the watermark for as long as a record can match, "+
			"which with Forever has no end: remove KeepTime, or replace Forever with Between"))
	}
	if w.fractional {
		errs = append(errs, errors.New("join: a window bound or the grace period is not a whole number of milliseconds"))
	}
	return errors.Join(errs...)
}

// String returns a description such as "join before 10s after 5s grace 1m0s". Equal descriptions mean equal windows.
// The format is stable because it is stored with the state.
func (w Window) String() string {
	text := "join forever"
	if w.before != foreverMs {
		text = fmt.Sprintf("join before %v after %v", ms(w.before), ms(w.after))
	}
	switch {
	case w.keepsTime && w.timeSide == Left:
		text += " keep left time"
	case w.keepsTime:
		text += " keep right time"
	}
	if w.grace != 0 {
		text += fmt.Sprintf(" grace %v", ms(w.grace))
	}
	return text
}

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
