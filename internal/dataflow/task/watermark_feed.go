package task

import (
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/scheduler"
)

// A watermarkFeed decides which watermark of each input the scheduler gets, and so which deadlines fire before the next record. For an
// input without lanes, that is its own watermark. That of an input with lanes may be ahead of the records of other inputs, and is then
// withheld; see deadlineOrder.
type watermarkFeed struct {
	order       *inputOrder
	scheduler   *scheduler.Scheduler
	hasFeedback bool // the task reads its own output
}

// followInput updates the task's event time after an input has moved.
func (f *watermarkFeed) followInput(u scheduler.Update, in *Input) {
	if w, ok := in.kind.directWatermark(); ok {
		u.SetWatermark(in.index, w)
	}
	if f.mayWithhold() {
		f.followLanes(u)
	}
	if in.next >= in.end {
		u.CheckIdle(in.index)
	}
	if in.willEnd() {
		f.checkEndOfInput(u, in)
	}
}

// mayWithhold reports whether followLanes can have anything to do.
func (f *watermarkFeed) mayWithhold() bool {
	return len(f.order.laned) > 0 || f.scheduler.IsEndUndecided()
}

// checkEndOfInput marks an input as done once it has reached a final limit.
func (f *watermarkFeed) checkEndOfInput(u scheduler.Update, in *Input) {
	if in.limit.endsBefore(in.next) && !in.done {
		in.done = true
		u.SetWatermark(in.index, eventtime.Infinite)
	}
}

// followLanes passes the watermarks of the inputs with lanes to the scheduler. Through watermarkCap, any input can change them.
func (f *watermarkFeed) followLanes(u scheduler.Update) {
	if f.scheduler.IsEndUndecided() {
		f.decideEnd(u)
	}
	if len(f.order.laned) == 0 || f.scheduler.IsEndUndecided() || f.scheduler.InStep() {
		return // a step must end at the watermark at which it began
	}
	limit := f.order.watermarkCap()
	for _, in := range f.order.laned {
		w, wasCapped := in.Watermark(), in.isCapped
		if w == eventtime.Infinite && !in.lookupOnly && !f.mayEnd() {
			w = f.order.finalWatermark()
		}
		if w != eventtime.Infinite && !in.lookupOnly {
			w = min(w, limit)
		}
		in.isCapped = w < in.Watermark()
		u.SetWatermark(in.index, w)
		if in.isCapped != wasCapped {
			u.CheckIdle(in.index)
		}
	}
	f.order.decidePassed()
}

// mayEnd reports whether an input with lanes may pass on the infinite watermark of a bounded run. That one fires timers by other rules than
// a finite one, and expires no row. Which finite ones a reader gets to see depends on commits, so the task always fires up to the highest
// possible first.
func (f *watermarkFeed) mayEnd() bool {
	return f.endsAtOnce() || f.hasFiredFinal() && !f.scheduler.ReachedDeadline() // the last record may have set a deadline in the past
}

func (f *watermarkFeed) endsAtOnce() bool {
	d := &f.order.deadlines
	return !d.matter && !d.expire || f.hasFeedback || f.scheduler.Watermark() == eventtime.Infinite
}

func (f *watermarkFeed) hasFiredFinal() bool {
	isOpen := func(in *Input) bool { return !in.done && in.Watermark() != eventtime.Infinite }
	return !slices.ContainsFunc(f.order.inputs, isOpen) && f.scheduler.Fired() >= f.order.finalWatermark()
}

// hasEndToPass reports whether followLanes has withheld an infinite watermark that it would now pass on.
func (f *watermarkFeed) hasEndToPass() bool {
	isWithheld := func(in *repartitionInput) bool { return in.isCapped && in.Watermark() == eventtime.Infinite }
	return slices.ContainsFunc(f.order.laned, isWithheld) && f.mayEnd() || f.canDecideEnd()
}
