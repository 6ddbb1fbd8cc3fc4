package join

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// A Side is one of the two inputs of a join.
type Side byte

// The sides. Left is the stream whose method makes the join.
const (
	Left Side = iota
	Right
)

// Other returns the opposite side.
func (s Side) Other() Side { return 1 - s }

// A Window bounds how far apart in event time a left and a right record may be: they match if -before <= right - left <=
// after, both ends included. Make one with [Within] or [Between]; the zero Window matches equal times only, as Within(0)
// does. A Window is a small immutable value, comparable with == and safe for concurrent use.
type Window struct {
	before, after, grace int64 // ms
	cut                  bool  // a duration was not a whole number of milliseconds
	keepsTime            bool  // pairs have the event time of timeSide
	timeSide             Side
}

// Within matches records at most d apart, in either order. d is a number of whole milliseconds, not negative.
func Within(d time.Duration) Window { return Between(d, d) }

// Between matches a left record with right records from before earlier to after later, in whole milliseconds. Either may
// be negative, as long as something is left between them: Between(-time.Second, time.Minute) matches right records that
// are at least a second and at most a minute later.
func Between(before, after time.Duration) Window {
	return Window{before: before.Milliseconds(), after: after.Milliseconds(), cut: fraction(before) || fraction(after)}
}

// Grace keeps both sides d longer, in whole milliseconds, for records that are behind the watermark. It is zero unless
// said.
func (w Window) Grace(d time.Duration) Window {
	w.grace, w.cut = d.Milliseconds(), w.cut || fraction(d)
	return w
}

// KeepTime gives each pair the event time of its record from side s, instead of the later of the two times. The join then
// holds its output watermark back for as long as a record of that side waits, so that pairs are not late downstream.
func (w Window) KeepTime(s Side) Window {
	w.keepsTime, w.timeSide = true, s
	return w
}

func fraction(d time.Duration) bool { return d%time.Millisecond != 0 }

// GraceMs returns the grace in milliseconds.
func (w Window) GraceMs() int64 { return w.grace }

// ReachMs returns how much later than a record of a side one of the other side may be and still match it, in
// milliseconds; zero if none may be later.
func (w Window) ReachMs(s Side) int64 {
	if s == Left {
		return max(w.after, 0)
	}
	return max(w.before, 0)
}

// Matches reports whether the times of a left and a right record, in ms, are close enough.
func (w Window) Matches(left, right int64) bool {
	lo, hi := w.Range(Left, left)
	return lo <= right && right <= hi
}

// Range returns the times, both included, of the records of the other side that one of side s at ms matches.
func (w Window) Range(s Side, ms int64) (lo, hi int64) {
	before, after := w.before, w.after
	if s == Right {
		before, after = after, before
	}
	return add(ms, -before), add(ms, after)
}

// OverAt returns the watermark at which the wait of a record of side s at ms is over: no record of the other side that
// matches it is expected any more, and the grace has passed. It is ms + ReachMs + GraceMs + 1.
func (w Window) OverAt(s Side, ms int64) int64 {
	return add(add(ms, w.ReachMs(s)+w.grace), 1)
}

// add returns a+b, or the end of time that lies beyond it.
func add(a, b int64) int64 {
	switch sum := a + b; {
	case b >= 0 && sum < a:
		return math.MaxInt64
	case b < 0 && sum > a:
		return math.MinInt64
	default:
		return sum
	}
}

// Validate returns what is wrong with the description, joined, or nil. A Window that it refuses must not be used.
func (w Window) Validate() error {
	var errs []error
	if w.before+w.after < 0 {
		errs = append(errs, fmt.Errorf("join: nothing lies between %v before and %v after", ms(w.before), ms(w.after)))
	}
	if w.grace < 0 {
		errs = append(errs, fmt.Errorf("join: grace %v is negative", ms(w.grace)))
	}
	if w.timeSide > Right {
		errs = append(errs, fmt.Errorf("join: KeepTime of side %d: use join.Left or join.Right", w.timeSide))
	}
	if w.cut {
		errs = append(errs, errors.New("join: before, after or grace is not a whole number of milliseconds"))
	}
	return errors.Join(errs...)
}

// String describes the window, as in "join before 10s after 5s grace 1m0s". Equal descriptions mean equal windows, and the
// form is stable: it is recorded beside the state that was built with it.
func (w Window) String() string {
	text := fmt.Sprintf("join before %v after %v", ms(w.before), ms(w.after))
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
