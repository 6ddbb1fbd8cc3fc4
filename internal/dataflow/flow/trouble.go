package flow

import "time"

// How long is waited for a serde that fails for a while: at first, and at most; and how often that is said.
const (
	leastWait = 100 * time.Millisecond
	mostWait  = 5 * time.Second
	sayEvery  = 30 * time.Second
)

// A Trouble is a failure of a serde that will pass: see Passes. The zero Trouble is one that has not begun.
type Trouble struct {
	Err error // the latest

	waited time.Duration // the last time
	said   int64         // on the engine's clock
}

// Again notes that the serde has failed, and returns how long to wait before it is tried again, and whether that is to be
// said: not each time.
func (t *Trouble) Again(err error, now int64) (wait time.Duration, say bool) {
	say = t.Err == nil || now-t.said >= sayEvery.Milliseconds()
	if say {
		t.said = now
	}
	t.Err, t.waited = err, min(max(2*t.waited, leastWait), mostWait)
	return t.waited, say
}
