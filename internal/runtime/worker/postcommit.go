package worker

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// postCommit writes older committed rows to Pebble, shrinks the caches to their budget, and purges internal topics.
func (w *Worker) postCommit() error {
	if err := w.writeBehind(); err != nil {
		return err
	}
	w.purge()
	return nil
}

// writeStep is the minimum write-behind budget per commit, in rows.
const writeStep = 2000

// writeBehind writes a batch of committed rows to Pebble. Rows are due after half of CheckpointAge, which leaves the
// other half for the memtable flush that makes them durable.
func (w *Worker) writeBehind() error {
	if err := w.cfg.Hook.Reach(checkpoint.BeforeWrite); err != nil {
		return err
	}
	before := time.Now().Add(-w.cfg.CheckpointAge / 2)
	due, n := int64(0), 0
	for n < len(w.marks) && w.marks[n].at.Before(before) {
		due = w.marks[n].number
		n++
	}
	var unwritten int64
	for _, t := range w.running {
		unwritten += int64(t.Unwritten())
	}
	limit := writeStep + int(unwritten*int64(w.cfg.CommitInterval)/int64(w.cfg.CheckpointAge/4+1))
	left := limit
	for _, t := range w.running {
		before := t.Unwritten()
		wrote, err := t.WriteBehind(due, max(left, 1))
		if err != nil {
			return wrapIfTransient(t, err)
		}
		left -= wrote
		if t.Unwritten() < before {
			if err := w.cfg.Hook.Reach(checkpoint.DuringWrite); err != nil { // other tasks' rows are not written yet
				return err
			}
		}
	}
	if left > 0 && n > 0 {
		w.marks = append(w.marks[:0], w.marks[n-1:]...)
	}
	return w.evict()
}

// evict keeps the caches within their budget.
func (w *Worker) evict() error {
	var bytes int64
	for _, t := range w.running {
		bytes += t.Bytes()
	}
	over := bytes - w.cfg.CacheBytes
	if over <= 0 {
		return nil
	}
	for _, t := range w.running {
		share := float64(t.Bytes()) / float64(bytes)
		if err := t.Evict(int64(float64(over) * share)); err != nil {
			return wrapIfTransient(t, err)
		}
	}
	return nil
}

// writeAll writes all rows committed up to the given interval to Pebble. It is called at shutdown.
func (w *Worker) writeAll() error {
	for _, t := range w.running {
		for {
			n, err := t.WriteBehind(w.interval, 10*writeStep)
			if flow.Passes(err) {
				w.cfg.Log.Warn("transient serde error while saving state; the next start will restore the missing rows from the changelogs", "task", t.ID,
					"error", err)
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

// finished reports whether the task has processed all input of a bounded run.
func (entry *assignedTask) finished() bool { return entry.task != nil && entry.task.Done() }

func serdeWaitReason(id task.ID, err error) string {
	return fmt.Sprintf("task %v to recover from a transient serde or service error: %v", id, err)
}

// publishState publishes a new State snapshot and updates the task metrics.
func (w *Worker) publishState() {
	s := State{Assigned: w.given.Load() != nil, Generation: w.balancer.Owned().Generation, Tasks: len(w.tasks), Running: len(w.running)}
	s.First = w.tasks[task.ID{}] != nil
	for id, entry := range w.tasks {
		// done is never reset: a finished task keeps receiving watermark records whenever upstream tasks commit, so all
		// tasks might never be unchanged at the same time.
		if !entry.done && entry.finished() && !entry.task.Changed() {
			entry.done = true
			entry.task.LogPendingTimers()
		}
		if entry.done {
			s.Done++
		}
		if entry.task == nil && !s.Stuck {
			s.Waits, s.Stuck = w.waitReason(id, entry)
		}
	}
	for _, t := range w.running {
		if err := w.transientError(t); err != nil {
			s.Running--
			s.Waits, s.Stuck = serdeWaitReason(t.ID, err), true
		}
	}
	if !s.Assigned {
		s.Waits, s.Stuck = "the group", false
	}
	w.state.Store(&s)
	w.cfg.Metrics.Observe(w.running, len(w.tasks))
}
