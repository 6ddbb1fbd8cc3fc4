package task

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/watermark"
)

// A deadlineOrder makes windows and timers fire between the same records in every run, in a task with lanes.
//
// A source needs no such thing: its watermark follows from the records that were processed. The watermark of a lane is the stamp of its
// next record, which differs in two ways.
//
// It may be unknown. An empty lane has only its writer's last report, which depends on the times of commits. If nothing but empty lanes
// holds back a deadline, the next record therefore waits until they have reached it, or one gets a record that has not. It cannot wait for
// a silent writer, which may never send anything. It then passes the deadline. That was right if the writer's next stamp is still below the
// deadline, and otherwise counts as out of order.
//
// It may be far ahead of the records that were processed. The other inputs that drive the watermark hold it back, but a table that is only
// looked up does not. So a deadline has an order time of its own, and waits for the rows up to that time; see watermarkCap.
type deadlineOrder struct {
	stage  *stage
	env    *flow.Env
	matter bool
	expire bool  // the task has a store with a TTL; see mayEnd
	bound  int64 // a watermark plus bound is at most the order time of the next record; see graph.Sub.Bound

	// The deadlines are not all known here, so every step of the watermark counts as one.
	areDownstream bool // in other tasks, which go by the stamps
	areBuffered   bool // yet to be set by records in MapAsync
	hasProcessor  bool // only once it has set flow.Env.ReadsWatermark

	passed  int64 // the lowest deadline that a record has passed and that is undecided; Infinite if there is none
	firedAt int64 // the order time of the last deadline; Infinite if there is none
}

func (t *Task) newDeadlineOrder() deadlineOrder {
	return deadlineOrder{
		stage: &t.stage, matter: t.sub.OrderedDeadlines || t.sub.FeedsOrderedDeadlines, bound: t.sub.Bound,
		areDownstream: t.sub.FeedsOrderedDeadlines, areBuffered: len(t.buffering) > 0, passed: watermark.Infinite, firedAt: watermark.Infinite,
		env: t.flow, hasProcessor: slices.ContainsFunc(t.sub.Stores, (*graph.Node).IsProcessor),
		expire: slices.ContainsFunc(t.sub.Stores, func(n *graph.Node) bool { return n.Store != nil && n.Store.TTL > 0 }),
	}
}

func (d *deadlineOrder) orderTime(deadline int64) int64 { return flow.Shift(deadline, d.bound) }

// awaitDeadline replaces the record h by the writer that it must wait for, if there is one.
func (o *inputOrder) awaitDeadline(h *head) {
	d := &o.deadlines
	nextStep, sendsRecords := ahead(d.stage.merge.Watermark(), 1), !h.in.lookupOnly
	if d.areBuffered || sendsRecords && (d.areDownstream || d.env.ReadsWatermark) {
		h.passes = o.await(h, nextStep, o.wait)
		return
	}
	h.passes = o.await(h, d.stage.deadline, o.wait)
	if d.hasProcessor && sendsRecords && h.state != repartition.Awaited { // this record may be the first to read the watermark
		h.passesStep = o.await(h, nextStep, 0)
	}
}

// await makes h wait until a deadline is decided, but for a writer that has caught up, only while it has been silent for less than patience
// ms beyond the record. It returns the deadline if the record passes it, and otherwise Infinite.
func (o *inputOrder) await(h *head, deadline, patience int64) (passes int64) {
	in := o.undecidedBy(deadline)
	if in == nil {
		return watermark.Infinite
	}
	writer, isAwaited := in.lanes.Holder(deadline, flow.Shift(h.orderTime(), patience))
	if !isAwaited {
		return deadline
	}
	h.in, h.Writer, h.state = in.Input, writer, repartition.Awaited
	return watermark.Infinite
}

// undecidedBy returns an input whose empty lanes hold back a deadline, unless something else does too.
func (o *inputOrder) undecidedBy(deadline int64) *repartitionInput {
	if deadline == watermark.Infinite || deadline > o.highestPossibleWatermark() || deadline > o.watermarkCap() {
		return nil
	}
	for _, in := range o.laned {
		if !in.lookupOnly && !in.Idle() && in.waitsForWriters() && in.Watermark() < deadline {
			return in
		}
	}
	return nil
}

// highestPossibleWatermark returns the task's watermark without its empty lanes.
func (o *inputOrder) highestPossibleWatermark() int64 {
	w := watermark.Infinite
	for _, in := range o.sources {
		if !in.lookupOnly && !in.done && !in.Idle() {
			w = min(w, in.Watermark())
		}
	}
	for _, in := range o.repartitions {
		switch {
		case in.lookupOnly:
		case in.lanes != nil:
			w = min(w, in.lanes.Watermark())
		case !in.Idle():
			w = min(w, in.Watermark())
		}
	}
	return w
}

// watermarkCap returns the highest watermark whose deadlines come before all remaining rows of the tables that are only looked up.
func (o *inputOrder) watermarkCap() int64 {
	next := watermark.Infinite
	if !o.deadlines.matter {
		return next
	}
	var h head
	for _, in := range o.inputs {
		if !in.lookupOnly {
			continue
		}
		if o.headOf(in, &h); h.state != repartition.Exhausted {
			next = min(next, max(h.Time, in.orderTime))
		}
	}
	return flow.Shift(next, -o.deadlines.bound-1)
}

// undecidedResults returns the order time that the results of the next deadline will have if it fires before the next record, or Infinite
// if it is not expected to.
func (o *inputOrder) undecidedResults() int64 {
	d := &o.deadlines
	if in := o.undecidedBy(d.stage.deadline); d.matter && in != nil {
		at := d.orderTime(d.stage.deadline)
		if _, isAwaited := in.lanes.Holder(d.stage.deadline, min(flow.Shift(at, o.wait), o.horizon)); isAwaited {
			return at
		}
	}
	return watermark.Infinite
}

// decidePassed counts a record that has turned out to be ahead of a deadline, whether or not that still exists.
func (o *inputOrder) decidePassed() {
	switch d := &o.deadlines; {
	case d.passed == watermark.Infinite:
	case d.stage.merge.Watermark() >= d.passed:
		o.outOfOrder++
		d.passed = watermark.Infinite
	case o.highestPossibleWatermark() < d.passed:
		d.passed = watermark.Infinite
	}
}

// followLanes passes the watermarks of the inputs with lanes to the task. Through watermarkCap, any input can change them.
func (t *Task) followLanes() {
	if t.endUndecided {
		t.decideEnd()
	}
	if len(t.order.laned) == 0 || t.endUndecided || t.firing { // a closing must end at the watermark at which it began
		return
	}
	limit := t.order.watermarkCap()
	for _, in := range t.order.laned {
		w, wasCapped := in.Watermark(), in.isCapped
		if w == watermark.Infinite && !in.lookupOnly && !t.mayEnd() {
			w = t.order.finalWatermark()
		}
		if w != watermark.Infinite && !in.lookupOnly {
			w = min(w, limit)
		}
		in.isCapped = w < in.Watermark()
		t.setWatermark(in.index, w)
		if in.isCapped != wasCapped {
			t.updateIdle(in.index)
		}
	}
	t.order.decidePassed()
}

// mayEnd reports whether an input with lanes may pass on the infinite watermark of a bounded run. That one fires timers by other rules than
// a finite one, and expires no row. Which finite ones a reader gets to see depends on commits, so the task always fires up to the highest
// possible first.
func (t *Task) mayEnd() bool {
	return t.endsAtOnce() || t.hasFiredFinal() && !t.reachedDeadline() // the last record may have set a deadline in the past
}

func (t *Task) endsAtOnce() bool {
	d := &t.order.deadlines
	return !d.matter && !d.expire || len(t.early) > 0 || t.merge.Watermark() == watermark.Infinite
}

func (t *Task) hasFiredFinal() bool {
	isOpen := func(in *Input) bool { return !in.done && in.Watermark() != watermark.Infinite }
	return !slices.ContainsFunc(t.inputs, isOpen) && t.fired >= t.order.finalWatermark()
}

// hasEndToPass reports whether followLanes has withheld an infinite watermark that it would now pass on.
func (t *Task) hasEndToPass() bool {
	isWithheld := func(in *repartitionInput) bool { return in.isCapped && in.Watermark() == watermark.Infinite }
	return slices.ContainsFunc(t.order.laned, isWithheld) && t.mayEnd() || t.canDecideEnd()
}

// finalWatermark returns the highest finite watermark that any input has had. It therefore holds back none of them.
func (o *inputOrder) finalWatermark() int64 {
	final := watermark.None
	for _, in := range o.inputs {
		if w := in.Watermark(); w != watermark.Infinite && !in.lookupOnly {
			final = max(final, w)
		}
	}
	for _, in := range o.laned {
		if !in.lookupOnly {
			final = max(final, in.writers.Final())
		}
	}
	return final
}

// beginDeadline gives the results of a deadline, which is a value of the task's watermark, their order time.
func (t *Task) beginDeadline(deadline int64) {
	if at := t.order.deadlines.orderTime(deadline); at > t.ctx.Order && at <= t.order.horizon {
		t.ctx.Order, t.order.deadlines.firedAt = at, at
	}
}
