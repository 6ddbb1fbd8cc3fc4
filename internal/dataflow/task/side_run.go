package task

import (
	"iter"
	"math"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/dataflow/scheduler"
)

// A Pacer moves the limits of a side run, whose inputs never become idle. It must be safe for concurrent use.
type Pacer interface {
	// Limits returns the limits of a task's inputs, and a number that changes with them.
	Limits(id ID, inputs int) (limits []Limit, version int)
	// Report tells the progress of each input. A task is settled if it has committed all that it can do under that version with the
	// records that it has fetched. Under provisional limits, it must also have fetched all that it is known to need.
	Report(id ID, version int, inputs []Progress, settled bool)
	// CountOutOfOrder receives the results of Task.TakeOutOfOrder, because a side run exports no metrics.
	CountOutOfOrder(records int64)
}

// Progress is how far a paced task has come in one input.
type Progress struct {
	Processed int64 // the offset of the first unprocessed record
	Seen      int64 // the offset below which the Pacer need not wait for a repartition topic; see seenPosition

	Before, Beyond int64 // see timesAtLimit; only set if Limit.NeedsTimes
}

func (t *Task) loadLimits() (version int) {
	limits, version := t.cfg.Pacer.Limits(t.ID, len(t.inputs))
	for _, in := range t.sources {
		// The task must not count as caught up just because no fetch has shown the new records.
		if next := limits[in.index]; in.limit.Continues || next.IsProvisional {
			in.end = max(in.end, next.Offset, next.End)
		}
	}
	for i, in := range t.inputs {
		if old, next := in.limit, limits[i]; old.Continues != next.Continues || (old.IsProvisional || next.IsProvisional) && old != next {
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
	progress := make([]Progress, len(t.inputs))
	for i, in := range t.inputs {
		progress[i] = Progress{Processed: in.Position(), Seen: in.seenPosition()}
		if in.limit.NeedsTimes {
			progress[i].Before, progress[i].Beyond = in.timesAtLimit()
		}
	}
	t.cfg.Pacer.Report(t.ID, version, progress, t.isSettled())
}

func (t *Task) isSettled() bool {
	if t.Changed() || t.hasWork() {
		return false
	}
	// The offsets do not show a task that backs off or fetches, if it may stay below them anyway.
	needsFetch := func(in *Input) bool { return in.NeedsRecords() && in.Unfetched() > 0 }
	return !t.inputs[0].limit.IsProvisional || !t.order.next(&head{}) && !slices.ContainsFunc(t.inputs, needsFetch)
}

// seenPosition is beyond Position if the task may be waiting for the next round, with records in its lanes, and in the queues of the inputs
// that it does not await.
func (in *Input) seenPosition() int64 {
	switch {
	case !in.limit.IsProvisional && !in.limit.Continues:
		return in.Position()
	case in.Queued() > 0:
		return math.MaxInt64
	}
	return in.next
}

// timesAtLimit returns the order times of a source's last record before its limit, and of its first beyond it, which is Infinite if there
// is none. Both are lower bounds until the records have been fetched.
func (in *Input) timesAtLimit() (before, beyond int64) {
	queue := in.queue[in.first:]
	at := sort.Search(len(queue), func(i int) bool { return queue[i].Offset >= in.limit.Offset })
	firstTime := func(records iter.Seq2[int, *kgo.Record]) int64 {
		for _, r := range records {
			if ms := in.timeOf(r); ms != eventtime.None && (r.Value != nil || !in.untimedTombstones) {
				return ms
			}
		}
		return eventtime.None
	}
	before, beyond = max(in.orderTime, firstTime(slices.Backward(queue[:at]))), firstTime(slices.All(queue[at:]))
	if beyond == eventtime.None && in.Unfetched() <= 0 {
		return before, eventtime.Infinite
	}
	return before, max(before, beyond)
}

// headBeyondLimit returns the head of a stopped input.
func (o *inputOrder) headBeyondLimit(in *Input) (repartition.Rank, repartition.State) {
	next := unknownRank
	if !in.limit.IsProvisional || in.limit.Promise == eventtime.Infinite || !o.isTracked || in.isWaived {
		return next, repartition.Exhausted
	}
	queue := in.queue[in.first:]
	switch first := slices.IndexFunc(queue, func(r *kgo.Record) bool { return !r.Attrs.IsControl() }); {
	case first < 0 && in.Unfetched() > 0:
	case first < 0:
		next.Time = max(in.limit.Promise, in.orderTime)
	case in.timeOfQueued(first) == eventtime.None: // it has no place in the order
		return next, repartition.Exhausted
	case first == 0:
		next, _ = in.kind.head()
	default:
		next.Time = in.timeOfQueued(first)
	}
	return next, repartition.Awaited
}

func (in *Input) timeOfQueued(i int) int64 {
	if i == 0 {
		return in.ownTime()
	}
	return in.timeOf(in.queue[in.first+i])
}
