package task

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// CloseStep is the default number of window or timer results emitted before the worker gets a chance to commit.
const CloseStep = 10_000

// smallStep is the number of results after which a step that follows another in one call of fire is interrupted.
const smallStep = 100

// updateFired advances the fired watermark to the current one, unless a window or timer is due.
func (t *Task) updateFired() {
	if t.endUndecided {
		return
	}
	if len(t.limits) > 0 {
		t.releaseLimits()
	}
	if len(t.early) > 0 && !t.advanceEarlyStages() {
		return
	}
	if t.endIsDue() && slices.ContainsFunc(t.buffering, (*op).hasUnflushed) {
		return
	}
	if w := t.merge.Watermark(); !t.firing && (w < t.deadline || t.deadline == math.MaxInt64) {
		t.queueWatermark(w)
		t.fired, t.ctx.Fired = w, w
	}
}

// Due reports whether a window or timer must fire before the next record is processed.
func (t *Task) Due() bool {
	if t.endUndecided {
		return false
	}
	return t.eventTimeDue() || t.wallDeadline <= t.clock && t.mayFireWall()
}

// fire fires due windows and timers, until the worker must get a chance to commit.
func (t *Task) fire() error {
	if err := t.fireStep(t.closeStep()); err != nil {
		return err
	}
	// Most steps have few results. The further ones share a second allowance, so that each does not cost a round of the worker.
	for range t.closeStep() / smallStep {
		if t.firing || !t.eventTimeDue() || !t.Due() || t.cfg.Pause.Load() {
			break
		}
		if err := t.fireStep(smallStep); err != nil {
			return err
		}
	}
	if !t.eventTimeDue() && t.mayFireWall() {
		defer t.chargeWall(t.cfg.Now())
		return t.fireWall()
	}
	return nil
}

// fireStep begins or continues a step. It fires upstream first, so that results reach the windows downstream before those close.
func (t *Task) fireStep(limit int) error {
	if err := t.chooseStep(); err != nil {
		return err
	}
	if !t.firing {
		if err := t.drainBeforeFire(t.merge.Watermark()); err != nil {
			return fmt.Errorf("task %v: %w", t.ID, err)
		}
	}
	t.firing = true
	for _, o := range t.ops {
		at, due := o.closingAt(t.steps.current)
		if !due {
			continue
		}
		if slices.ContainsFunc(o.flushFirst, (*op).hasUnflushed) {
			return t.flushEarly(o.flushFirst) // and start again, because that may make an earlier operator due, or lower a limit
		}
		if more, err := t.fireOperator(o, at, o.watermark(), limit); more || err != nil {
			return err
		}
		if at >= o.resumed.target {
			o.resumed.Closed, o.resumed.target = max(o.resumed.Closed, o.resumed.target), math.MinInt64
		}
	}
	t.firing = false
	t.findDeadline()
	t.updateFired()
	return nil
}

// flushEarly flushes operators before the commit.
func (t *Task) flushEarly(ops []*op) error {
	for _, up := range ops {
		if _, err := t.fireResult(false, up.Flush(&t.ctx, t.interval, up.watermark())); err != nil {
			return err
		}
	}
	return nil
}

// closeStep returns the maximum number of results per Fire call.
func (t *Task) closeStep() int { return cmp.Or(t.cfg.CloseStep, CloseStep) }

// fireWall fires due wall-clock timers. Fired timers are deleted from the store, so an interrupted call needs no resume
// position.
func (t *Task) fireWall() error {
	if err := t.endCatchUp(); err != nil {
		return err
	}
	for _, o := range t.ops {
		now := t.wallClockOf(o)
		clocked, ok := o.Stateful.(flow.Clocked)
		if !ok || clocked.WallDeadline() > now {
			continue
		}
		t.mustCommit = true
		if more, err := t.fireResult(clocked.FireWall(&t.ctx, now, t.closeStep())); more || err != nil {
			return err
		}
	}
	t.findDeadline()
	return nil
}

// fireResult adds the task ID to an error from Fire, or else returns any downstream failure.
func (t *Task) fireResult(more bool, err error) (bool, error) {
	if err != nil {
		return false, fmt.Errorf("task %v: %w", t.ID, err)
	}
	return more, t.ctx.Err
}

func dueAt(deadline, at int64) bool { return deadline <= at && deadline != math.MaxInt64 }

// findDeadline recomputes the next event-time and wall-clock deadlines.
func (t *Task) findDeadline() {
	t.clearDeadlines()
	t.wallDeadline = math.MaxInt64
	for _, o := range t.ops {
		if deadline := ahead(o.Deadline(), o.delay); deadline <= o.limit.current() {
			o.stage.deadline = min(o.stage.deadline, deadline)
		}
		t.lowerWallDeadline(o.nextWallTimer())
	}
}

// lowerWallDeadline notes a wall-clock timer. The side run of a backfill fires none, because it must write only in response to input.
func (t *Task) lowerWallDeadline(at int64) {
	if t.cfg.Plan.Slice == nil {
		t.wallDeadline = min(t.wallDeadline, at)
	}
}

// inFiringOrder sorts the operators so that each follows those that must fire before it. In a task that fires in steps, that order
// decides between equal deadlines, so it is otherwise the order of their declaration.
func inFiringOrder(sub *graph.Sub, ops []*op, byNode map[int]*op) (sorted []*op) {
	seen := map[int]bool{}
	var visit func(n *graph.Node)
	visit = func(n *graph.Node) {
		if seen[n.ID] {
			return
		}
		seen[n.ID] = true
		for _, before := range sub.FiresAfter(n) {
			visit(before)
		}
		if o := byNode[n.ID]; o != nil {
			sorted = append(sorted, o)
		}
	}
	if sub.OrderedDeadlines {
		places := map[*op]int{}
		for _, o := range ops {
			places[o] = firingPlace(sub, o.node)
		}
		slices.SortFunc(ops, func(a, b *op) int {
			return cmp.Or(cmp.Compare(places[a], places[b]), cmp.Compare(a.node.ID, b.node.ID))
		})
	}
	for _, o := range ops {
		visit(o.node)
	}
	return sorted
}

// firingPlace returns the ID of the last node that n must not precede. An expiring table thus moves behind the streams that look it up,
// which keep their own places.
func firingPlace(sub *graph.Sub, n *graph.Node) int {
	if n.IsSharedStore() { // the timers of any processor may still read the entries of a shared store
		return math.MaxInt
	}
	place := n.ID
	for before := range sub.AllFiringBefore(n) {
		place = max(place, before)
	}
	return place
}
