package window

import (
	"time"

	"github.com/weirstream/weir/internal/data/windowdef"
)

// Session defines session windows: records of a key that are at most one inactivity gap apart belong to the same
// session. Create one with [Gap]; the zero value is invalid.
//
// A session is the closed interval [first, last] of its record timestamps, so its [Span] ends at last + 1 ms. A Session
// is immutable, comparable with == and safe for concurrent use.
type Session windowdef.Session

// Gap returns session windows with inactivity gap d. Records exactly d apart are in the same session. d must be a
// positive whole number of milliseconds.
func Gap(d time.Duration) Session { return Session(windowdef.Gap(d)) }

// Grace sets the grace period: each session stays open for d after the watermark passes its last record plus the gap. d
// must be whole milliseconds. The default is zero.
func (s Session) Grace(d time.Duration) Session { return Session(windowdef.Session(s).Grace(d)) }

// Validate returns all problems with the definition as one joined error, or nil. Topology.Build reports the same problems.
func (s Session) Validate() error { return windowdef.Session(s).Validate() }

// String returns a description such as "session gap 30m0s grace 1m0s".
func (s Session) String() string { return windowdef.Session(s).String() }
