package task

import (
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// OrderTime returns the highest order time of the records and deadlines that the task has processed.
func (t *Task) OrderTime() int64 { return max(t.ctx.Order, t.stamper.highest) }

// A reporter decides what a task says about itself in watermark records. A reportSchedule decides when.
type reporter struct {
	task *Task
	lag  lagDetector

	backlogFrom int64 // the task's order time when it opened, or last had no lag
	promised    int64 // the highest order time that it has reported under OrderConfig.Wait
	isWithdrawn bool  // see Withdraw
}

// Withdraw tells a task that it will stop after the next commit, and reports whether its readers need that commit. It takes back "idle" and
// "caught up" there, which hold only while a task watches its input. Readers then wait until the task reports again, from any worker.
func (t *Task) Withdraw() (needsCommit bool) {
	hasReaders := len(t.sub.Repartitions) > 0 && t.cfg.Pacer == nil && !t.Done()
	if !hasReaders || t.suspended {
		return false
	}
	if !t.reporter.isWithdrawn {
		t.reporter.isWithdrawn, t.mustCommit = true, true
	}
	return t.mustCommit
}

// beginBacklog makes readers wait for the task until it has caught up, whatever the times of its records.
func (r *reporter) beginBacklog() {
	r.lag, r.backlogFrom = lagDetector{}, r.task.OrderTime()
	for _, in := range r.task.sources {
		in.imports = noImport
	}
}

// isAwaited reports whether readers should wait for the task's backlog.
func (r *reporter) isAwaited() bool {
	t := r.task
	if !r.lag.isCaughtUp(t) {
		return !t.IsImporting()
	}
	if r.lag.target == nil { // a task also counts as caught up in the first second of an import
		r.backlogFrom = t.OrderTime()
	}
	for _, in := range t.sources {
		in.imports.caughtUp(in)
	}
	return slices.ContainsFunc(t.inputs, (*Input).willEnd) // the watermark will move again, at the end
}

// addLag adds the task to what its worker tells the wall-clock timers downstream of a sink.
func (r *reporter) addLag(sink *graph.Node, to *repartition.Lag) {
	until := r.task.scheduler.Sink(sink.ID).ProcessedUntil()
	to.ProcessedUntil = min(to.ProcessedUntil, until)
	if until == eventtime.None || r.isWithdrawn {
		to.Behind = append(to.Behind, r.task.ID.Partition)
	}
}

// progress returns the task's entry for a repartition sink. It is exact after Flush, when MapAsync and Updates hold no records.
func (r *reporter) progress(sink *graph.Node, tasks int32) repartition.Progress {
	t := r.task
	w, isIdle := t.scheduler.Sink(sink.ID).Progress()
	p := repartition.Unordered(eventtime.Progress{Task: t.ID.Partition, Tasks: tasks, Watermark: w, Idle: isIdle && !r.isWithdrawn})
	if !sink.Ordered {
		return p
	}
	if p.Watermark == eventtime.Infinite {
		p.Final = flow.Behind(t.order.finalWatermark(), t.sub.Delays[sink.ID])
		return p
	}
	p.CaughtUp = !r.isWithdrawn && !r.isAwaited()
	if p.CaughtUp && t.order.wait == 0 {
		return p
	}
	if p.Order = r.nextOrderTime(); p.Order == eventtime.Infinite && !p.CaughtUp {
		p.Order = t.OrderTime()
	}
	if t.order.wait > 0 && p.Order != eventtime.Infinite {
		r.promised = max(r.promised, p.Order)
	}
	// Readers would take an old time for that of the backlog, and pass it as an import.
	isOld := p.Order < t.clock-repartition.ImportAge/2
	if isOld && t.passesImports() && (p.Order <= r.backlogFrom || r.isWithdrawn) {
		p.Order = eventtime.None
	}
	return p
}

// nextOrderTime returns the lowest order time that the task expects to process.
func (r *reporter) nextOrderTime() int64 {
	t := r.task
	if t.scheduler.EventTimeDue() {
		return t.OrderTime()
	}
	next := t.order.undecidedResults()
	var h head
	for _, in := range t.sources {
		t.order.headOf(in.Input, &h)
		if h.state != repartition.Exhausted {
			next = min(next, h.orderTime())
		}
	}
	for _, in := range t.repartitions {
		t.order.headOf(in.Input, &h)
		// Under OrderConfig.Wait, reports never stop, and one may arrive just before every commit. What the writers have promised also
		// holds for the records that are still unread.
		if h.isUnknown() && in.lanes != nil && t.order.wait > 0 {
			if promised, state := in.lanes.Next(in.next, in.isOrdered); state == repartition.Awaited {
				h.Rank = promised
			}
		}
		if h.state != repartition.Exhausted {
			next = min(next, h.orderTime())
		}
	}
	return max(next, t.OrderTime())
}
