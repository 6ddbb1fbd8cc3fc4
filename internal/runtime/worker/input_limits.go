package worker

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// limitInputs tells a task where to stop reading, under a pause that may be nil. A pause does not limit repartition topics, because it
// waits for them to be emptied. The limits of a side run are left to its pacer.
func (m *taskManager) limitInputs(t *task.Task, pause *inventory.Pause) {
	if m.cfg.Pacer != nil {
		return
	}
	isStopping := pause.Holds(t.ID.Sub) || pause.Covers(t.ID.Sub) && pause.Drain
	t.SetLimits(func(in *task.Input) task.Limit {
		limit := task.NoLimit
		if m.cfg.Bounded != nil && !(isStopping && in.Internal) {
			limit = task.FinalLimit(in, m.cfg.Bounded)
		}
		switch {
		case pause == nil || !pause.Drain:
		case in.Internal:
			limit.IsDraining = true
		case t.SharesOrder(in) || slices.Contains(pause.Aligned, in.Topic):
			if limit.OrderTime = pause.UntilMs; pause.HasBegun() && !in.HasBacklogUntil(pause.UntilMs) {
				return heldLimit(in)
			}
		case isStopping:
			return heldLimit(in)
		}
		return limit
	})
}

// heldLimit stops a source where it is. Once all are held, a writer's report tells its readers not to wait for it, so that they empty their
// lanes.
func heldLimit(in *task.Input) task.Limit {
	limit := task.NoLimit
	limit.Offset = in.Position()
	return limit
}
