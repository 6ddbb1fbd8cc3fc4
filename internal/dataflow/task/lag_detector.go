package task

import (
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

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

// An importDetector tells an import of old records into a source partition from a burst. Readers wait for a burst, because that puts it in
// order. The records of an import have missed their place already, so waiting would only delay all other partitions.
type importDetector struct {
	oldBefore int64 // records below this event time were late when the task last had no lag; None before it has caught up
	lead      int   // of such records over the others, among the last few
}

const maxImportLead = 16

var noImport = importDetector{oldBefore: eventtime.None}

// caughtUp notes that the task keeps up with a source.
func (d *importDetector) caughtUp(in *sourceInput) {
	d.oldBefore = flow.Shift(max(in.orderTime, in.order.ctx.Order), -in.strategy.BoundMs()-maxClockSkew)
}

func (d *importDetector) observe(ms int64) {
	if ms < d.oldBefore {
		d.lead = min(d.lead+1, maxImportLead)
	} else if d.lead > 0 {
		d.lead--
	}
}

// isLive implements repartition.WritersConfig.IsLive.
func (t *Task) isLive() bool {
	return !t.ctx.Bounded && t.cfg.Pacer == nil && !t.cfg.Order.SimulatedClock
}

// passesImports reports whether records go ahead of a writer whose backlog is old. OrderConfig.Wait promises order to the live records
// behind that backlog.
func (t *Task) passesImports() bool { return t.order.wait == 0 && t.isLive() }

// IsImporting reports whether the task's lag is an import, for which nothing should wait.
func (t *Task) IsImporting() bool {
	isImporting := func(in *sourceInput) bool { return in.imports.lead > maxImportLead/2 && in.next < in.end }
	return t.passesImports() && slices.ContainsFunc(t.sources, isImporting)
}
