package scheduler

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// An update stream emits only the latest change of a row at each commit. If the row's expiry counted as such a change, its last value
// would be emitted or not depending on the time of the commit. So pending updates of the key are emitted before the row expires.
// A table that stores the updates of such a table again treats each deletion as an expiry.

// linkExpiringTables finds the operators that may hold an update of a row of each such table: the table, and those downstream.
func (s *Scheduler) linkExpiringTables() {
	buffers := make([][]*Operator, len(s.plan.Nodes)) // by table, upstream first
	s.env.DeletesAreExpiries = map[int]bool{}
	for _, table := range s.ops {
		n := table.node
		isCopy := n.Properties().State == graph.LatestRows && n.ReceivesExpiries()
		hasTTL := n.Store != nil && n.Store.TTL > 0
		if !isCopy && !hasTTL {
			continue
		}
		s.env.DeletesAreExpiries[n.ID] = isCopy
		reached := s.sub.Reached(n, nil)
		for _, o := range s.ops {
			if o.buffersUpdates() && reached[o.node.ID] != nil {
				buffers[n.ID] = append(buffers[n.ID], o)
			}
		}
	}
	s.env.BeforeExpiry = func(c *flow.Context, table int, key string, expiresAt int64) error {
		for _, o := range buffers[table] {
			if err := o.Stateful.(flow.UpdateBuffer).EmitUpdate(c, key, expiresAt, o.watermark()); err != nil {
				return err
			}
		}
		return nil
	}
}
