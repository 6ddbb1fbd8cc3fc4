package task

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/scheduler"
)

// A Pacer moves the limits of a side run, whose inputs never become idle. It must be safe for concurrent use.
type Pacer interface {
	// Limits returns the limits of a task's inputs, and a number that changes with them.
	Limits(id ID, inputs int) (limits []Limit, version int)
	// Report tells the pacedPosition of each input. A task is settled if it has committed all that it can do under that version
	// with the records that it has fetched.
	Report(id ID, version int, positions []int64, settled bool)
	// CountOutOfOrder receives the results of Task.TakeOutOfOrder, because a side run exports no metrics.
	CountOutOfOrder(records int64)
}

func (t *Task) loadLimits() (version int) {
	limits, version := t.cfg.Pacer.Limits(t.ID, len(t.inputs))
	for _, in := range t.sources {
		if in.limit.Continues { // the task must not count as caught up just because no fetch has shown the new records
			in.end = max(in.end, limits[in.index].Offset)
		}
	}
	for i, in := range t.inputs {
		if in.limit.Continues != limits[i].Continues {
			t.mustCommit = true // the task has not settled before its progress record says so
		}
		in.limit = limits[i]
	}
	return version
}

// followPacer applies the present limits, and reports the task's progress.
func (t *Task) followPacer() {
	if t.scheduler.InStep() { // a closing must end at the watermark at which it began
		return
	}
	version := t.loadLimits()
	t.scheduler.Update(func(u scheduler.Update) {
		u.LoadBounds()
		for i, in := range t.inputs {
			if in.Held() && in.next < in.limit.Offset { // the offsets in between were aborted or compacted
				in.next, in.epoch = in.limit.Offset, -1
			}
			if w, ok := in.kind.directWatermark(); ok {
				u.SetWatermark(i, w)
			}
		}
		t.feed.followLanes(u)
	})
	read := t.positions()
	for _, in := range t.repartitions {
		read[in.index] = in.pacedPosition()
	}
	t.cfg.Pacer.Report(t.ID, version, read, !t.Changed() && !t.hasWork())
}

// pacedPosition returns the offset below which a Pacer need not wait for the input. While a round is only announced, that is not what has
// been processed: the task may be waiting for the round, with records in its lanes, and in the queues of the inputs that it does not await.
func (in *repartitionInput) pacedPosition() int64 {
	switch {
	case !in.limit.Continues:
		return in.Position()
	case in.Queued() > 0:
		return math.MaxInt64
	}
	return in.next
}
