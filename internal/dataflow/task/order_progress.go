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

// formatOf returns the format in which the task writes to a repartition sink.
func (t *Task) formatOf(sink *graph.Node) int {
	if sink.Ordered {
		return t.order.format
	}
	return 1
}

// orderedProgress extends Progress by the order time. It is exact after Flush, when MapAsync and Updates hold no records.
func (t *Task) orderedProgress(sink *graph.Node, tasks int32) repartition.Progress {
	p := repartition.Unordered(t.Progress(sink.ID, tasks))
	if t.formatOf(sink) < repartition.OrderedFormat {
		return p
	}
	if p.Watermark == watermark.Infinite {
		p.Final = flow.Behind(t.order.finalWatermark(), t.sub.Delays[sink.ID])
		return p
	}
	// Under a final limit, the watermark will move again: readers must wait for the end.
	p.CaughtUp = t.lag.isCaughtUp(t) && !slices.ContainsFunc(t.inputs, (*Input).willEnd)
	if p.CaughtUp && t.order.wait == 0 {
		return p
	}
	if p.Order = t.nextOrderTime(); p.Order == watermark.Infinite && !p.CaughtUp {
		p.Order = t.OrderTime()
	}
	return p
}

// nextOrderTime returns the lowest order time that the task expects to process.
func (t *Task) nextOrderTime() int64 {
	if t.eventTimeDue() {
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
	hasUnfetched := func(in *Input) bool { return in.Unfetched() > 0 && !in.held() }
	isBeforeTarget := func(in *Input) bool { return in.Position() < l.target[in.index] && !in.held() }
	isInTime := t.clock-l.since <= maxLag+2*o.wait // a record may wait for the clock, and then for a deadline
	switch {
	case slices.ContainsFunc(t.inputs, hasUnknownEnd):
		*l = lagDetector{}
	case !t.eventTimeDue() && !slices.ContainsFunc(t.inputs, hasUnfetched) && !o.next(&head{}):
		*l = lagDetector{caughtUp: true}
	case l.target == nil:
		l.target, l.since = t.EndOffsets(), t.clock
	case t.eventTimeDue() || slices.ContainsFunc(t.inputs, isBeforeTarget):
		l.caughtUp = l.caughtUp && isInTime
	default:
		*l = lagDetector{caughtUp: isInTime, target: t.EndOffsets(), since: t.clock}
	}
	return l.caughtUp
}
