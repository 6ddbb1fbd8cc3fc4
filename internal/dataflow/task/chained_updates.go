package task

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Without transactions, a table must see again every change that a failed attempt may have emitted. If it receives only the deletion of
// a row that the failed attempt inserted, it has nothing to delete, and the row stays in the output. So an update stream that feeds
// another one in the same task is flushed after every record, which makes it independent of the times of commits.

// linkChainedUpdates finds the operators of those update streams.
func (t *Task) linkChainedUpdates(byNode map[int]*op) {
	var feeding []*op
	for _, n := range t.cfg.Plan.Nodes {
		if !n.FromUpdates || len(n.Parents) == 0 {
			continue
		}
		if table := byNode[n.Parents[0].ID]; table != nil && table.buffersUpdates() {
			feeding = append(feeding, table.flushFirst...)
		}
	}
	for _, o := range t.ops {
		if o.holder == nil && slices.Contains(feeding, o) {
			t.chainedUpdates = append(t.chainedUpdates, o)
		}
	}
}

func (o *op) buffersUpdates() bool {
	_, ok := o.Stateful.(flow.UpdateBuffer)
	return ok
}
