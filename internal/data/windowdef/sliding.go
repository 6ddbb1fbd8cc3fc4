package windowdef

import (
	"errors"
	"fmt"
	"time"
)

// Slide implements window.Slide.
type Slide struct {
	size       int64 // ms from the first to the last millisecond of a window
	grace      int64 // ms
	fractional fractionalFlags
}

// Sliding implements window.Sliding.
func Sliding(d time.Duration) Slide {
	return Slide{size: d.Milliseconds(), fractional: fractionalFlags(0).with(fractionalSize, d)}
}

// Grace implements window.Slide.Grace.
func (s Slide) Grace(d time.Duration) Slide {
	s.fractional = s.fractional.with(fractionalGrace, d)
	s.grace = d.Milliseconds()
	return s
}

// GraceMs returns how many milliseconds a window stays open after its end to accept out-of-order records, as set by
// [Slide.Grace].
func (s Slide) GraceMs() int64 { return s.grace }

// Ends returns the end times of the two sliding windows that a record with timestamp ts can create:
//
//   - with is the end of the earliest window that includes the record, and equals ts.
//   - after is the end of the window that starts 1 ms after the record. That window exists only if another record
//     falls into it.
//
// Both end times are inclusive and in Unix milliseconds.
func (s Slide) Ends(ts int64) (with, after int64) {
	return ts, satAdd(satAdd(ts, s.size), 1)
}

// EndingAt returns the half-open interval of the sliding window that ends at the timestamp last (inclusive, in Unix
// milliseconds).
func (s Slide) EndingAt(last int64) (start, end int64) {
	return satSub(last, s.size), satAdd(last, 1)
}

// ClosesAt returns the watermark at which a sliding window closes: 1 ms after its grace period ends. last is the
// window's inclusive end. Both times are in Unix milliseconds.
func (s Slide) ClosesAt(last int64) int64 {
	return satAdd(satAdd(last, s.grace), 1)
}

// FirstOpen returns the end time (inclusive, in Unix milliseconds) of the earliest sliding window that can still be
// open at the given watermark. All windows that end earlier are closed.
func (s Slide) FirstOpen(watermark int64) int64 { return satSub(watermark, s.grace) }

// Needed returns the oldest record timestamp, in Unix milliseconds, that must stay in state at the given watermark.
// Older records affect only closed windows and can be deleted.
func (s Slide) Needed(watermark int64) int64 {
	return satSub(satSub(s.FirstOpen(watermark), s.size), 1)
}

// Late reports whether a record with timestamp ts arrived after all sliding windows that could contain it had closed.
// carried is the watermark of the record's source partition when the record was read.
func (s Slide) Late(ts, carried int64) bool {
	return s.ClosesAt(satAdd(ts, s.size)) <= carried
}

// Validate returns all problems with the window definition as one joined error, or nil. An invalid definition must not
// be used.
func (s Slide) Validate() error {
	var errs []error
	if s.size <= 0 {
		errs = append(errs, fmt.Errorf("window: size %v of sliding windows must be at least one millisecond", duration(s.size)))
	}
	if s.grace < 0 {
		errs = append(errs, fmt.Errorf("window: grace period %v is negative", duration(s.grace)))
	}
	if s.fractional&fractionalSize != 0 {
		errs = append(errs, errors.New("window: size of sliding windows is not a whole number of milliseconds"))
	}
	return errors.Join(append(errs, (s.fractional & fractionalGrace).validate()...)...)
}

// String returns a description such as "sliding 5m0s grace 30s". Equal descriptions mean equal windows. The format is
// stable because it is stored with the state.
func (s Slide) String() string {
	text := fmt.Sprintf("sliding %v", duration(s.size))
	if s.grace != 0 {
		text += fmt.Sprintf(" grace %v", duration(s.grace))
	}
	return text
}
