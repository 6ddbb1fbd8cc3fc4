package task

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/watermark"
)

// OrderTime returns the highest order time of the records and deadlines that the task has processed.
func (t *Task) OrderTime() int64 { return max(t.ctx.Order, t.stamper.highest) }

// A reporter decides what a task says about itself in watermark records. A reportSchedule decides when.
type reporter struct {
	task *Task
	lag  lagDetector
}

// addLag adds the task to what its worker tells the wall-clock timers downstream of a sink.
func (r *reporter) addLag(sink *graph.Node, to *repartition.Lag) {
	processedUntil, isBehind := r.task.scheduler.Sink(sink.ID).Lag()
	to.ProcessedUntil = min(to.ProcessedUntil, processedUntil)
	if isBehind {
		to.Behind = append(to.Behind, r.task.ID.Partition)
	}
}

// progress returns the task's entry for a repartition sink. It is exact after Flush, when MapAsync and Updates hold no records.
func (r *reporter) progress(sink *graph.Node, tasks int32) repartition.Progress {
	t := r.task
	w, isIdle := t.scheduler.Sink(sink.ID).Progress()
	p := repartition.Unordered(watermark.Progress{Task: t.ID.Partition, Tasks: tasks, Watermark: w, Idle: isIdle})
	if !sink.Ordered || t.order.format < repartition.OrderedFormat {
		return p
	}
	if p.Watermark == watermark.Infinite {
		p.Final = flow.Behind(t.order.finalWatermark(), t.sub.Delays[sink.ID])
		return p
	}
	// Under a final limit, the watermark will move again: readers must wait for the end.
	p.CaughtUp = r.lag.isCaughtUp(t) && !slices.ContainsFunc(t.inputs, (*Input).willEnd)
	if p.CaughtUp && t.order.wait == 0 {
		return p
	}
	if p.Order = r.nextOrderTime(); p.Order == watermark.Infinite && !p.CaughtUp {
		p.Order = t.OrderTime()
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
			if promised, state := in.lanes.Next(in.next, in.waitsForWriters()); state == repartition.Awaited {
				h.Rank = promised
			}
		}
		if h.state != repartition.Exhausted {
			next = min(next, h.orderTime())
		}
	}
	return max(next, t.OrderTime())
}

// maxLag is how long, in ms, a task may take for the records that it knows of, and still count as caught up.
const maxLag = 1000

// A lagDetector decides whether a task has caught up. Readers wait for a writer that has not, and hear from it at most once per
// MinWatermarkInterval. Under a steady load, a task is rarely at the very end of its input when it commits, so that cannot be the rule.
// Instead, the task takes the end offsets as a target, again and again, and has caught up while it reaches each within maxLag. It opens
// as not caught up.
type lagDetector struct {
	caughtUp bool
	target   []int64 // by input; nil if there is none
	since    int64   // when the target was taken
}

func (l *lagDetector) isCaughtUp(t *Task) bool {
	o := &t.order
	hasUnknownEnd := func(in *Input) bool { return in.limit.Continues || in.kind.hasUnknownEnd() }
	hasUnfetched := func(in *Input) bool { return in.Unfetched() > 0 && !in.Held() }
	isBeforeTarget := func(in *Input) bool { return in.Position() < l.target[in.index] && !in.Held() }
	isInTime := t.clock-l.since <= maxLag+2*o.wait // a record may wait for the clock, and then for a deadline
	switch {
	case slices.ContainsFunc(t.inputs, hasUnknownEnd):
		*l = lagDetector{}
	case !t.scheduler.EventTimeDue() && !slices.ContainsFunc(t.inputs, hasUnfetched) && !o.next(&head{}):
		*l = lagDetector{caughtUp: true}
	case l.target == nil:
		l.target, l.since = t.EndOffsets(), t.clock
	case t.scheduler.EventTimeDue() || slices.ContainsFunc(t.inputs, isBeforeTarget):
		l.caughtUp = l.caughtUp && isInTime
	default:
		*l = lagDetector{caughtUp: isInTime, target: t.EndOffsets(), since: t.clock}
	}
	return l.caughtUp
}
