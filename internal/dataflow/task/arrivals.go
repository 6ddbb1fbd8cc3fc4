package task

import (
	"math"
	"slices"
)

// arrivals tells up to which wall-clock time a task has processed all that had reached one source partition.
//
// Timestamps cannot tell that, and the end offsets of fetch responses may be old. So the task lists the high watermark, and notes when it
// asked. Once it has processed the partition up to there, it has seen every record from before that time. Under a constant lag, it passes
// these listings at the rate at which it makes them.
type arrivals struct {
	pending   []listedEnd // both fields ascend
	processed int64
	askedAt   int64
}

type listedEnd struct{ at, end int64 }

const (
	// listInterval is the time in ms between listings while timers may be waiting. One that has just become due waits only minListInterval.
	listInterval    = 250
	minListInterval = 25

	// maxPendingEnds is the number of listings at which every other one is forgotten. That can only delay a timer.
	maxPendingEnds = 1024
)

// shouldList reports whether to list the end offset now, for a timer of the time due.
func (a *arrivals) shouldList(due, now int64) bool {
	interval := int64(listInterval)
	if a.askedAt < due {
		interval = minListInterval
	}
	if a.askedAt <= now && now < a.askedAt+interval {
		return false
	}
	a.askedAt = now
	return true
}

// add notes a listing. It replaces those whose offset is not lower, which after log truncation might never be reached.
func (a *arrivals) add(sentAt, end int64) {
	for len(a.pending) > 0 && a.pending[len(a.pending)-1].end >= end {
		a.pending = a.pending[:len(a.pending)-1]
	}
	if len(a.pending) == maxPendingEnds {
		i := 0
		a.pending = slices.DeleteFunc(a.pending, func(listedEnd) bool { i++; return i%2 == 0 })
	}
	a.pending = append(a.pending, listedEnd{sentAt, end})
}

// processedUntil returns the time for a task that is at the given offset.
func (a *arrivals) processedUntil(position int64) int64 {
	for len(a.pending) > 0 && a.pending[0].end <= position {
		a.processed, a.pending = a.pending[0].at, a.pending[1:]
	}
	return a.processed
}

// ProcessedUntil implements scheduler.Input. It returns MaxInt64 if no timer must wait for the source.
func (in *sourceInput) ProcessedUntil() int64 {
	if in.arrivals == nil || in.done {
		return math.MaxInt64
	}
	return in.arrivals.processedUntil(in.Position())
}

// requestEndsForTimers asks for the end offsets that wall-clock timers need, in this task or downstream.
func (t *Task) requestEndsForTimers(request func(topic string, partition int32)) {
	for _, in := range t.sources {
		if in.arrivals == nil || in.done {
			continue
		}
		if due, isAwaited := t.scheduler.AwaitsArrivals(in.index); isAwaited && in.arrivals.shouldList(due, t.clock) {
			request(in.Topic, in.Partition)
		}
	}
}
