package worker

import (
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// writeSchedule decides when committed rows are written to Pebble, and how many at a time.
//
// Rows are written shortly before half of CheckpointAge has passed, which leaves the other half for the memtable flush that makes them
// durable. Each pass has a budget, so that the rows of a burst do not stall processing when they come due together.
//
// Passes and budgets follow the clock and not the commits, which may be slow, far more frequent than passes need to be, or absent.
//
// A pass runs only between commit intervals. A long interval therefore delays it, and so does a broker outage, during which the
// interval cannot end. Nothing is committed during an outage, so the replay after a crash does not grow.
//
// It belongs to the worker goroutine.
type writeSchedule struct {
	age      time.Duration // CheckpointAge
	pending  []commitMark  // commits whose rows may not be in Pebble yet, oldest first
	lastPass time.Time
	behind   bool // the last pass used up its budget
}

// commitMark records the time of a commit.
type commitMark struct {
	number int64
	at     time.Time
}

// A writePass writes up to limit rows of the commits up to due.
type writePass struct {
	due   int64
	limit int
}

const (
	// writeStep is the minimum budget of a pass, in rows.
	writeStep = 2000
	// passesPerAge is the number of passes per CheckpointAge while there are few rows. A pass costs a batch per store, however few.
	passesPerAge = 20
	// maxPassGap limits the work that has no budget: stores also delete closed rows and shrink their caches in a pass.
	maxPassGap = 500 * time.Millisecond
)

// next returns the pass that is due now, if any. unwritten is the number of committed rows that are not in Pebble.
func (s *writeSchedule) next(now time.Time, unwritten int) (p writePass, ok bool) {
	elapsed, gap := now.Sub(s.lastPass), min(s.age/passesPerAge, maxPassGap)
	share := int(float64(unwritten) * min(float64(elapsed)/float64(s.age/4+1), 1))
	if elapsed < gap && share < writeStep && !s.behind {
		return p, false
	}
	s.lastPass, s.behind, p.limit = now, true, writeStep+share
	for _, m := range s.pending {
		if now.Sub(m.at) < s.age/2-2*gap { // one gap until the next pass, and one to catch up
			break
		}
		p.due = m.number
	}
	return p, true
}

// complete records that a pass has written all rows that were due.
func (s *writeSchedule) complete(p writePass) {
	s.behind = false
	for len(s.pending) > 0 && s.pending[0].number <= p.due {
		s.pending = s.pending[1:]
	}
}

// writeBehind writes committed rows to Pebble, if a pass is due. Nothing may have been processed since the last commit.
func (w *Worker) writeBehind() error {
	if len(w.txn.writes.pending) == 0 {
		return nil
	}
	unwritten := 0
	for _, t := range w.tasks.running {
		unwritten += t.Unwritten()
	}
	pass, ok := w.txn.writes.next(time.Now(), unwritten)
	if !ok {
		return nil
	}
	left := pass.limit
	for _, t := range w.tasks.running {
		if w.tasks.assigned[t.ID].firstInterval > w.txn.interval {
			continue // it has no committed rows, and opening it may have changed others
		}
		before := t.Unwritten()
		wrote, err := t.WriteBehind(pass.due, max(left, 1))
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
	if left > 0 {
		w.txn.writes.complete(pass)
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
