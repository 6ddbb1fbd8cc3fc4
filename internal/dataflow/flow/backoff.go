package flow

import (
	"time"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// Backoff range and minimum log interval for transient errors.
const (
	minBackoff  = 100 * time.Millisecond
	maxBackoff  = 5 * time.Second
	logInterval = 30 * time.Second
)

// A Backoff tracks consecutive transient errors; see IsTransient. The zero value means that none has occurred.
type Backoff struct {
	Err error // most recent error

	failures int
	loggedAt int64 // wall-clock time in ms
}

// RecordFailure records a transient error. It returns the delay before the next attempt and whether to log the error,
// which is rate limited.
func (t *Backoff) RecordFailure(err error, now int64) (wait time.Duration, shouldLog bool) {
	shouldLog = t.Err == nil || now-t.loggedAt >= logInterval.Milliseconds()
	if shouldLog {
		t.loggedAt = now
	}
	t.Err, t.failures = err, t.failures+1
	return sleep.Doubled(minBackoff, t.failures-1, maxBackoff), shouldLog
}
