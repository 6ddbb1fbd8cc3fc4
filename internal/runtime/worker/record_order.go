package worker

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/dataflow/spill"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// laneBytes returns the part of QueueBytes that lanes may take. The queues get whatever the lanes do not use.
func (c *Config) laneBytes() int64 { return c.QueueBytes / 2 }

func (c *Config) newLanePool() *spill.Pool {
	pool := spill.NewPool(c.SpillDir, c.laneBytes())
	pool.WrapFile(c.WrapSpillFile)
	if !slices.ContainsFunc(c.Plan.Subs, (*graph.Sub).WritesOrdered) {
		return pool // no record waits in a lane
	}
	if err := pool.ProbeFile(); err != nil && c.LogOnce.first(warnNoScratchFile, "", "") {
		c.Log.Warn("cannot create a scratch file, so records that wait for a slower upstream task are processed out of order once they "+
			"fill their share of the memory limit", "directory", c.SpillDir, "error", err,
			"hint", "set a writable state directory; weir_records_out_of_order_total counts the records that miss their place")
	}
	return pool
}

// closeLanes deletes the scratch file, after all tasks have been closed.
func (m *taskManager) closeLanes() {
	_ = m.lanes.Close() // nothing in it is needed any more
	m.cfg.Metrics.ObserveSpill(0, m.lanes.SpilledTotal())
}

// noteGeneration makes progress records due after a rebalance, because a reader that has just opened waits for a report from each writer.
func (m *taskManager) noteGeneration(generation int32) {
	m.owesProgress = m.owesProgress || generation != m.generation
	m.generation = generation
	m.cfg.Metrics.ObserveFormat(repartition.Format)
}

// renewProgress makes progress records due if the group has rebalanced since the last call.
//
// A writer that a drain has suspended sends none, not even the periodic ones, so a reader that reopens would wait until the drain fails.
// Such a writer is resumed with its sources still held. The caller commits its report, and suspends it again. That happens only when the
// drain has stopped advancing, because the report sets it back to the first repartition topic.
func (w *Worker) renewProgress(pause *inventory.Pause) {
	isDraining := pause != nil && pause.Drain
	if !isDraining || w.pause == nil || !slices.Equal(pause.Subs, w.pause.Subs) {
		w.progressRenewed = time.Now()
	}
	isOverdue := time.Since(w.progressRenewed) >= task.MaxWatermarkInterval*time.Millisecond
	if !w.tasks.owesProgress && !isOverdue {
		return
	}
	w.tasks.owesProgress, w.progressRenewed = false, time.Now()
	w.txn.controls.SendAgain(w.tasks.running)
	for _, t := range w.tasks.running {
		if isDraining && w.cfg.Plan.Subs[t.ID.Sub].WritesOrdered() {
			t.Suspend(false)
		}
	}
}

// noteGrants keeps the time of each grant for as long as it lasts, even if its task is reopened.
func (m *taskManager) noteGrants(grants []assignor.Grant) {
	previous := m.assignedAt
	m.assignedAt = make(map[assignor.Grant]int64, len(grants))
	for _, g := range grants {
		at, ok := previous[g]
		if !ok {
			at = m.session.balancer.AssignedAt().UnixMilli()
		}
		m.assignedAt[g] = at
	}
}

func (m *taskManager) orderConfig(g assignor.Grant) task.OrderConfig {
	return task.OrderConfig{Wait: m.cfg.OrderWait.Milliseconds(), Spill: m.lanes, AssignedAt: m.assignedAt[g]}
}

// countOutOfOrder updates the metric.
func (c *Config) countOutOfOrder(t *task.Task) {
	n := t.TakeOutOfOrder()
	if c.Pacer != nil {
		c.Pacer.CountOutOfOrder(n)
		return
	}
	c.Metrics.OutOfOrder.WithLabelValues(t.ID.String()).Add(float64(n))
	if n > 0 && c.LogOnce.first(warnOutOfOrder, "", "") {
		c.Log.Warn("records were processed out of order, so a replay may give other results", "task", t.ID, "records", n,
			"hint", "set order-wait above the time that records take from their event time to Kafka; "+
				"weir_records_out_of_order_total counts further ones, and docs/concepts/order.md lists other causes")
	}
}
