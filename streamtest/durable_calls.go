package streamtest

import (
	"errors"
	"math"
)

// launch queues a MapDurable call.
func (w *worker) launch(call func()) { w.calls = append(w.calls, call) }

// runCalls runs the queued calls on the test's goroutine, in a seeded random order, and reports whether there were any.
func (w *worker) runCalls() bool {
	calls := w.calls
	w.calls = nil
	w.d.callRng.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
	for _, call := range calls {
		call()
	}
	return len(calls) > 0
}

// nextRetry returns the time of the earliest retry of a MapDurable call, or MaxInt64.
func (d *Driver) nextRetry() int64 {
	next := int64(math.MaxInt64)
	for _, t := range d.tasks() {
		next = min(next, t.NextRetry())
	}
	return next
}

var errCallsPending = errors.New("a MapDurable call still fails after 100,000 retries; in production the bounded run (-once or " +
	"RunUntilEnd) would keep waiting")

// awaitRetries moves the clock from one retry to the next until no call is pending, as a bounded run would wait.
func (d *Driver) awaitRetries() {
	d.t.Helper()
	const maxWaits = 100_000
	for waits := 0; d.stopped == nil && d.nextRetry() != math.MaxInt64; waits++ {
		if waits == maxWaits {
			d.fail(errCallsPending)
			return
		}
		d.now = max(d.now, d.nextRetry())
		d.commit()
	}
}
