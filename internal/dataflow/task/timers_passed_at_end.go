package task

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// An endOrderCheck finds out whether the end of a bounded run has made results overtake a timer.
//
// The end is not time that passes, so a writer closes its remaining windows without raising the watermark in their stamps. If it sends the
// results for 12:01 and 12:02, its reader fires a timer for 12:01:30 after both, and not between them as a live run would.
//
// Other records pass timers too, in any run, while a slower partition holds back the watermark. Nothing in a record says that the end has
// emitted it. But only such a record carries a watermark beyond that of all input, which is known once the input has ended.
type endOrderCheck struct {
	hasPassed bool
	carried   int64 // the highest carried watermark of a record that has passed a timer
}

// observe must be called in a bounded run before a data record is processed.
func (e *endOrderCheck) observe(from *Input, r *kgo.Record) error {
	in, ok := from.kind.(*repartitionInput)
	if !ok || !in.followsDeadlines || !in.isOrdered || len(r.Headers) == 0 {
		return nil
	}
	_, carried, err := eventtime.ParseCarried(r.Headers[0].Value, r.Timestamp.UnixMilli())
	if err != nil || (e.hasPassed && carried <= e.carried) {
		return nil // the source reports a corrupt header
	}
	passes, err := in.order.deadlines.scheduler.HasTimerBy(in.node, carried)
	if passes {
		e.hasPassed, e.carried = true, carried
	}
	return err
}

// conclude counts one record as out of order, if the input has ended and any of its last results has passed a timer.
func (e *endOrderCheck) conclude(o *inputOrder) {
	isOpen := func(in *repartitionInput) bool { return !in.lookupOnly && in.Watermark() != eventtime.Infinite }
	if !e.hasPassed || slices.ContainsFunc(o.laned, isOpen) {
		return
	}
	if e.carried > o.finalWatermark() {
		o.outOfOrder++
	}
	e.hasPassed = false
}
