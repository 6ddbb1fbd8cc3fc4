package join

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// Side identifies one of the two inputs of a join.
type Side byte

// Join sides. Left is the stream on which the join method is called.
const (
	Left Side = iota
	Right
)

// Other returns the opposite side.
func (s Side) Other() Side { return 1 - s }

// Window is the time window of a stream-stream join. Two records match if their timestamps satisfy -before <= right -
// left <= after. Create one with [Within], [Between] or [Forever]; the zero value equals Within(0). A Window is immutable,
// comparable with == and safe for concurrent use.
type Window struct {
	before, after, grace int64 // ms
	fractional           bool  // a duration was not a whole number of milliseconds
	keepsTime            bool  // pairs have the event time of timeSide
	timeSide             Side
}

// Within returns a window that matches records at most d apart, in either order. d must be a non-negative whole number
// of milliseconds.
func Within(d time.Duration) Window { return Between(d, d) }

// Between returns a window that matches a left record at time t with right records in [t-before, t+after]. Both bounds
// must be whole milliseconds. Either may be negative if the range is not empty: Between(-time.Second, time.Minute)
// matches right records from one second to one minute later.
func Between(before, after time.Duration) Window {
	return Window{before: before.Milliseconds(), after: after.Milliseconds(), fractional: isFractional(before) || isFractional(after)}
}

// foreverMs is the bound of Forever. It exceeds the distance between any two event times, which lie in the years 1 to 9999, and
// any time.Duration. Unlike math.MaxInt64, it can be added to a timestamp.
const foreverMs = 1 << 50

// Forever returns a window that matches records however far apart they are, like a SQL join without a time condition. No record is
// late and none expires, so the join's state grows with its input. Only an inner join can use it, without Grace or KeepTime.
//
// A long [Within] is no substitute: a time.Duration covers only 292 years, and the end of a bounded run would expire its rows.
func Forever() Window { return Window{before: foreverMs, after: foreverMs} }

// Grace sets the grace period: both sides are buffered for d longer, to match records that arrive behind the watermark.
// d must be whole milliseconds. The default is zero.
func (w Window) Grace(d time.Duration) Window {
	w.grace, w.fractional = d.Milliseconds(), w.fractional || isFractional(d)
	return w
}

// KeepTime makes each join result use the event time of its input record from side s (Left or Right). By default, a
// result has the later of the two event times.
//
// To keep such results from being late downstream, the join delays its output watermark by the time that a record of
// side s can wait for a match.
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
