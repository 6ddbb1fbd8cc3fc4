package saga

import "time"

// A logLimiter allows maxWarnings per minute, since an outage can affect every open saga.
type logLimiter struct {
	minute, logged, suppressed int64
}

const maxWarnings = 10

// allow reports whether to log, and how many warnings were suppressed since the last one that was logged.
func (l *logLimiter) allow(now time.Time) (ok bool, suppressed int64) {
	if minute := now.Unix() / 60; minute != l.minute {
		l.minute, l.logged = minute, 0
	}
	if l.logged == maxWarnings {
		l.suppressed++
		return false, 0
	}
	l.logged++
	suppressed, l.suppressed = l.suppressed, 0
	return true, suppressed
}
