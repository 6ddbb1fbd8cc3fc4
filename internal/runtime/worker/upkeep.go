package worker

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// upkeep does what a commit makes possible: committed rows that have waited for
// long are written to Pebble, caches are kept within their budget, and what is
// not needed any more is deleted from internal topics.
func (w *Worker) upkeep() error {
	if err := w.writeBehind(); err != nil {
		return err
	}
	w.purge()
	return nil
}

// writeStep is the fewest rows that are written after a commit, if so many are
// due.
const writeStep = 2000

// writeBehind writes some of the rows that are due. Rows are due after half the
// checkpoint age; the flush of Pebble that makes them durable takes the rest.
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
			return ofSerde(t, err)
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
			return ofSerde(t, err)
		}
	}
	return nil
}

// writeAll writes all committed rows, before a stop.
func (w *Worker) writeAll() error {
	for _, t := range w.running {
		for {
			n, err := t.WriteBehind(w.interval, 10*writeStep)
			if flow.Passes(err) {
				w.cfg.Log.Warn("a serde fails for now: what the state directory lacks is read from changelogs at the next start", "task", t.ID,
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

// ended reports whether the task of a bounded run has come to its end.
func (h *held) ended() bool { return h.task != nil && h.task.Done() }

func waitsForSerde(id task.ID, err error) string {
	return fmt.Sprintf("a serde of task %v to work again: %v", id, err)
}

// report shows others what the worker is doing.
func (w *Worker) report() {
	s := State{Assigned: w.given.Load() != nil, Generation: w.balancer.Owned().Generation, Tasks: len(w.tasks), Running: len(w.running)}
	s.First = w.tasks[task.ID{}] != nil
	for id, h := range w.tasks {
		// What changes a task after its end are control records. They come as often
		// as others commit: who waited for quiet might wait for ever.
		if !h.done && h.ended() && !h.task.Changed() {
			h.done = true
			h.task.LogPendingTimers()
		}
		if h.done {
			s.Done++
		}
		if h.task == nil && !s.Stuck {
			s.Waits, s.Stuck = w.waitsFor(id, h)
		}
	}
	for _, t := range w.running {
		if err := w.troubleOf(t); err != nil {
			s.Running--
			s.Waits, s.Stuck = waitsForSerde(t.ID, err), true
		}
	}
	if !s.Assigned {
		s.Waits, s.Stuck = "the group", false
	}
	w.state.Store(&s)
	w.cfg.Metrics.Observe(w.running, len(w.tasks))
}
