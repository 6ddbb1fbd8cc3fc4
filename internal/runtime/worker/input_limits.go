package worker

import (
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// limitInputs tells a task where to stop reading, under a pause that may be nil. A pause does not limit repartition topics, because it
// waits for them to be emptied. The limits of a side run are left to its pacer.
func (m *taskManager) limitInputs(t *task.Task, pause *inventory.Pause) {
	if m.cfg.Pacer != nil {
		return
	}
	// With its sources held, a writer's last report tells its readers not to wait for it, so that they empty their lanes.
	releasesReaders := pause.Covers(t.ID.Sub) && pause.Drain
	holdsSources := pause.Holds(t.ID.Sub) || releasesReaders
	t.SetLimits(func(in *task.Input) task.Limit {
		limit := task.NoLimit
		if m.cfg.Bounded != nil && !holdsSources {
			limit = task.FinalLimit(in, m.cfg.Bounded)
		}
		if in.Internal {
			limit.IsDraining = pause != nil && pause.Drain
			return limit
		}
		limit.OrderTime = pause.SourcesEnd()
		if holdsSources {
			limit.Offset = in.Position()
		}
		return limit
	})
}
