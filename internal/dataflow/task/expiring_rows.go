package task

import "github.com/weirstream/weir/internal/dataflow/flow"

// An update stream emits only the latest change of a row at each commit. If the row's expiry counted as such a change, its last value
// would be emitted or not depending on the time of the commit. So pending updates of the key are emitted before the row expires.

// linkExpiringTables finds the operators that may hold an update of a row of each table with a TTL: the table, and those downstream.
func (t *Task) linkExpiringTables() {
	buffers := make([][]*op, len(t.cfg.Plan.Nodes)) // by table, upstream first
	for _, table := range t.ops {
		if table.node.Store == nil || table.node.Store.TTL == 0 {
			continue
		}
		reached := t.sub.Reached(table.node, nil)
		for _, o := range t.ops {
			if o.buffersUpdates() && reached[o.node.ID] != nil {
				buffers[table.node.ID] = append(buffers[table.node.ID], o)
			}
		}
	}
	t.flow.BeforeExpiry = func(c *flow.Context, table int, key string) error {
		for _, o := range buffers[table] {
			if err := o.Stateful.(flow.UpdateBuffer).EmitUpdate(c, key, o.watermark()); err != nil {
				return err
			}
		}
		return nil
	}
}
