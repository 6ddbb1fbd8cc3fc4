package task

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/scheduler"
)

// At the end of a bounded run, a task commits the time of its last closed window as its watermark. That is where a later run continues.
// But the task may instead reopen within the same run, after a crash or a rebalance. If it then took that watermark for time
// that has passed, it would expire rows and fire timers downstream, which an uninterrupted run does not.
//
// So an ordered task that may have committed at the end neither fires nor reports a watermark until it knows whether its input continues.

// mayHaveEnded reports whether the last commit may have been taken at the end of a bounded run.
func (f *watermarkFeed) mayHaveEnded(committed []checkpoint.Offset) bool {
	wasOpen := func(in *repartitionInput) bool {
		return in.lanes == nil || committed[in.index].Meta.Partition != eventtime.Infinite
	}
	// Feedback topics and pending calls have no order, and the input could be waiting for them.
	isOrdered := f.order.matters && !f.hasFeedback && f.scheduler.PendingCalls() == 0
	if !isOrdered || slices.ContainsFunc(f.order.repartitions, wasOpen) {
		return false
	}
	return len(f.order.laned) > 0 || f.scheduler.Fired() < f.scheduler.Watermark()
}

// inputContinues reports whether an input has anything beyond the last commit, other than its end.
func (f *watermarkFeed) inputContinues() bool {
	if !f.order.ctx.Bounded || slices.ContainsFunc(f.order.sources, func(in *sourceInput) bool { return !in.done }) {
		return true
	}
	return slices.ContainsFunc(f.order.repartitions, func(in *repartitionInput) bool {
		w := in.Watermark()
		return in.lanes.Len() > 0 || in.lanes.HasRefused() || w != eventtime.Infinite && w > f.scheduler.Watermark()
	})
}

// canDecideEnd reports whether decideEnd would let the task continue.
func (f *watermarkFeed) canDecideEnd() bool {
	isOpen := func(in *repartitionInput) bool { return in.Watermark() != eventtime.Infinite }
	return f.scheduler.IsEndUndecided() && (f.inputContinues() || !slices.ContainsFunc(f.order.laned, isOpen))
}

// decideEnd lets the task continue at its committed watermark or at the end, if it is known which.
func (f *watermarkFeed) decideEnd(u scheduler.Update) {
	if !f.canDecideEnd() {
		return
	}
	if !f.inputContinues() && (f.endsAtOnce() || f.hasFiredFinal()) {
		for _, in := range f.order.laned {
			u.SetWatermark(in.index, eventtime.Infinite)
		}
	}
	u.DecideEnd()
}
