package scheduler

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Without transactions, a table must see again every change that a failed attempt may have emitted. If it receives only the deletion of
// a row that the failed attempt inserted, it has nothing to delete, and the row stays in the output. So an update stream that feeds
// another one in the same task is flushed after every record, which makes it independent of the times of commits.

// linkChainedUpdates finds the operators of those update streams.
func (s *Scheduler) linkChainedUpdates() {
	var feeding []*Operator
	for _, n := range s.plan.Nodes {
		if !n.FromUpdates || len(n.Parents) == 0 {
			continue
		}
		if table := s.byNode[n.Parents[0].ID]; table != nil && table.buffersUpdates() {
			feeding = append(feeding, table.flushFirst...)
		}
	}
	for _, o := range s.ops {
		if o.holder == nil && slices.Contains(feeding, o) {
			s.chainedUpdates = append(s.chainedUpdates, o)
		}
	}
}

func (o *Operator) buffersUpdates() bool {
	_, ok := o.Stateful.(flow.UpdateBuffer)
	return ok
}
