package window

import (
	"errors"
	"fmt"
	"time"
)

// Slide defines sliding windows, as in Kafka Streams. An interval of fixed size slides over the records of a key, and a
// new window exists wherever a record enters or leaves it, so each distinct set of records yields one window. Create
// one with [Sliding]; the zero value is invalid.
//
// A window is the closed interval [last-size, last], so its [Span] ends at last + 1 ms. A Slide is immutable,
// comparable with == and safe for concurrent use.
type Slide struct {
	size       int64 // ms from the first to the last millisecond of a window
	grace      int64 // ms
	fractional fractionalFlags
}

// Sliding returns sliding windows of size d. Two records of a key share a window if their timestamps differ by at most
// d. d must be a positive whole number of milliseconds.
func Sliding(d time.Duration) Slide {
	return Slide{size: d.Milliseconds(), fractional: fractionalFlags(0).with(fractionalSize, d)}
}

// Grace sets the grace period: each window stays open for d after the watermark passes its last millisecond. d must be
// whole milliseconds. The default is zero.
func (s Slide) Grace(d time.Duration) Slide {
	s.fractional = s.fractional.with(fractionalGrace, d)
	s.grace = d.Milliseconds()
	return s
}

// GraceMs returns the grace period in milliseconds.
func (s Slide) GraceMs() int64 { return s.grace }

// Ends returns the inclusive ends of the two windows that a record at ts creates: the window that ends at ts, and the
// window that starts just after ts. The second exists only if it contains a record. Every sliding window is created in
// one of these two ways.
func (s Slide) Ends(ts int64) (with, after int64) {
	return ts, satAdd(satAdd(ts, s.size), 1)
}

// EndingAt returns the window whose last millisecond is last.
func (s Slide) EndingAt(last int64) Span {
	return Span{start: satSub(last, s.size), end: satAdd(last, 1)}
}

// ClosesAt returns the watermark that closes the window with inclusive end last: last + grace + 1.
func (s Slide) ClosesAt(last int64) int64 {
	return satAdd(satAdd(last, s.grace), 1)
}

// FirstOpen returns the inclusive end of the earliest window that is still open at watermark.
func (s Slide) FirstOpen(watermark int64) int64 { return satSub(watermark, s.grace) }

// Needed returns the earliest record timestamp that can still create an open window at watermark. Older records can be
// discarded.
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
		errs = append(errs, fmt.Errorf("window: grace %v is negative", duration(s.grace)))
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
