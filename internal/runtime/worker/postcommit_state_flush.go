package worker

import (
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// postCommit writes older committed rows to Pebble, shrinks the caches to their budget, and purges internal topics.
func (w *Worker) postCommit() error {
	if err := w.txn.writeBehind(w.tasks.running); err != nil {
		return err
	}
	if err := w.tasks.evict(); err != nil {
		return err
	}
	w.txn.cacheBytes = w.tasks.cacheBytes()
	w.purger.purge(w.tasks.running)
	return nil
}

// writeStep is the minimum write-behind budget per commit, in rows.
const writeStep = 2000

// writeBehind writes a batch of committed rows to Pebble. Rows are due after half of CheckpointAge, which leaves the
// other half for the memtable flush that makes them durable.
func (tx *transaction) writeBehind(running []*task.Task) error {
	if err := tx.cfg.Hook.Reach(checkpoint.BeforeWrite); err != nil {
		return err
	}
	before := time.Now().Add(-tx.cfg.CheckpointAge / 2)
	due, n := int64(0), 0
	for n < len(tx.marks) && tx.marks[n].at.Before(before) {
		due = tx.marks[n].number
		n++
	}
	var unwritten int64
	for _, t := range running {
		unwritten += int64(t.Unwritten())
	}
	interval := max(tx.cfg.CommitInterval, tx.backlog.length())
	limit := writeStep + int(unwritten*int64(interval)/int64(tx.cfg.CheckpointAge/4+1))
	left := limit
	for _, t := range running {
		before := t.Unwritten()
		wrote, err := t.WriteBehind(due, max(left, 1))
		if err != nil {
			return wrapIfTransient(t, err)
		}
		left -= wrote
		if t.Unwritten() < before {
			if err := tx.cfg.Hook.Reach(checkpoint.DuringWrite); err != nil { // other tasks' rows are not written yet
				return err
			}
		}
	}
	if left > 0 && n > 0 {
		tx.marks = append(tx.marks[:0], tx.marks[n-1:]...)
	}
	return nil
}

// cacheBytes returns the estimated size of the store caches.
func (m *taskManager) cacheBytes() (bytes int64) {
	for _, t := range m.running {
		bytes += t.Bytes()
	}
	return bytes
}

// evict keeps the caches within their budget.
func (m *taskManager) evict() error {
	bytes := m.cacheBytes()
	over := bytes - m.cfg.CacheBytes
	if over <= 0 {
		return nil
	}
	for _, t := range m.running {
		share := float64(t.Bytes()) / float64(bytes)
		if err := t.Evict(int64(float64(over) * share)); err != nil {
			return wrapIfTransient(t, err)
		}
	}
	return nil
}

// writeAll writes all rows committed up to the given interval to Pebble. It is called at shutdown.
func (m *taskManager) writeAll(interval int64) error {
	for _, t := range m.running {
		for {
			n, err := t.WriteBehind(interval, 10*writeStep)
			if flow.IsTransient(err) {
				m.cfg.Log.Warn("transient serde error while saving state; the next start will restore the missing rows from the changelogs",
					"task", t.ID, "error", err)
				return nil
			}
			if err != nil {
				return err
			}
			if n == 0 {
				break
			}
		}
	}
	return nil
}
