package windowdef

import (
	"errors"
	"fmt"
	"time"
)

// Session implements window.Session.
type Session struct {
	gap        int64 // ms
	grace      int64 // ms
	fractional fractionalFlags
}

// Gap implements window.Gap.
func Gap(d time.Duration) Session {
	return Session{gap: d.Milliseconds(), fractional: fractionalFlags(0).with(fractionalSize, d)}
}

// Grace implements window.Session.Grace.
func (s Session) Grace(d time.Duration) Session {
	s.fractional = s.fractional.with(fractionalGrace, d)
	s.grace = d.Milliseconds()
	return s
}

// GapMs returns the inactivity gap in milliseconds: the longest time between consecutive records of one session.
func (s Session) GapMs() int64 { return s.gap }

// GraceMs returns how many milliseconds a session stays open after its inactivity gap to accept out-of-order records,
// as set by [Session.Grace].
func (s Session) GraceMs() int64 { return s.grace }

// Touches reports whether a record at ts would join the session [first, last]: ts is inside it, or at most one gap from
// either end.
func (s Session) Touches(first, last, ts int64) bool {
	return satSub(first, s.gap) <= ts && ts <= satAdd(last, s.gap)
}

// ClosesAt returns the watermark at which a session closes: 1 ms after its inactivity gap and grace period have both
// passed. last is the timestamp of the session's newest record. Both times are in Unix milliseconds.
func (s Session) ClosesAt(last int64) int64 {
	return satAdd(satAdd(satAdd(last, s.gap), s.grace), 1)
}

// Late reports whether a session had already closed when an incoming record was read. last is the newest timestamp in
// the session, and carried is the watermark of the record's source partition at the time of the read.
//
// Call Late for each session that the record would join; the record is late if any call returns true. If the record
// would start a new session, pass its own timestamp as last.
func (s Session) Late(last, carried int64) bool {
	return s.ClosesAt(last) <= carried
}

// Validate returns all problems with the window definition as one joined error, or nil. An invalid definition must not
// be used.
func (s Session) Validate() error {
	var errs []error
	if s.gap <= 0 {
		errs = append(errs, fmt.Errorf("window: session gap %v must be at least one millisecond", duration(s.gap)))
	}
	if s.grace < 0 {
		errs = append(errs, fmt.Errorf("window: grace period %v is negative", duration(s.grace)))
	}
	if s.fractional&fractionalSize != 0 {
		errs = append(errs, errors.New("window: session gap is not a whole number of milliseconds"))
	}
	return errors.Join(append(errs, (s.fractional & fractionalGrace).validate()...)...)
}

// String returns a description such as "session gap 30m0s grace 1m0s". Equal descriptions mean equal windows. The
// format is stable because it is stored with the state.
func (s Session) String() string {
	text := fmt.Sprintf("session gap %v", duration(s.gap))
	if s.grace != 0 {
		text += fmt.Sprintf(" grace %v", duration(s.grace))
	}
	return text
}
