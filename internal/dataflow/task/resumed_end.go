package task

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/watermark"
)

// At the end of a bounded run, a task commits the time of its last closed window as its watermark; see rule 9. That is where a later run
// continues. But the task may instead reopen within the same run, after a crash or a rebalance. If it then took that watermark for time
// that has passed, it would expire rows and fire timers downstream, which an uninterrupted run does not.
//
// So an ordered task that may have committed at the end neither fires nor reports a watermark until it knows whether its input continues.

// mayHaveEnded reports whether the last commit may have been taken at the end of a bounded run.
func (t *Task) mayHaveEnded() bool {
	wasOpen := func(in *repartitionInput) bool {
		return in.lanes == nil || t.cfg.Committed[in.index].Meta.Partition != watermark.Infinite
	}
	// Feedback topics and pending calls have no order, and the input could be waiting for them.
	isOrdered := t.order.format >= repartition.OrderedFormat && len(t.early) == 0 && t.PendingCalls() == 0
	if !isOrdered || slices.ContainsFunc(t.repartitions, wasOpen) {
		return false
	}
	return len(t.order.laned) > 0 || t.fired < t.merge.Watermark()
}

// inputContinues reports whether an input has anything beyond the last commit, other than its end.
func (t *Task) inputContinues() bool {
	if !t.ctx.Bounded || slices.ContainsFunc(t.sources, func(in *sourceInput) bool { return !in.done }) {
		return true
	}
	return slices.ContainsFunc(t.repartitions, func(in *repartitionInput) bool {
		w := in.Watermark()
		return in.lanes.Len() > 0 || in.lanes.HasRefused() || w != watermark.Infinite && w > t.merge.Watermark()
	})
}

// canDecideEnd reports whether decideEnd would let the task continue.
func (t *Task) canDecideEnd() bool {
	isOpen := func(in *repartitionInput) bool { return in.Watermark() != watermark.Infinite }
	return t.endUndecided && (t.inputContinues() || !slices.ContainsFunc(t.order.laned, isOpen))
}

// decideEnd lets the task continue at its committed watermark or at the end, if it is known which.
func (t *Task) decideEnd() {
	if !t.canDecideEnd() {
		return
	}
	t.endUndecided = false
	if !t.inputContinues() && (t.endsAtOnce() || t.hasFiredFinal()) {
		for _, in := range t.order.laned {
			t.setWatermark(in.index, watermark.Infinite)
		}
	}
	t.updateFired()
}

// committedWatermarkOf returns the watermark to commit for an input. Another restart must leave the end undecided too.
func (t *Task) committedWatermarkOf(in *Input) int64 {
	if t.endUndecided && in.Internal {
		return watermark.Infinite
	}
	return in.Watermark()
}
