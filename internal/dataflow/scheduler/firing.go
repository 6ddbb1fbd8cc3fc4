package scheduler

import (
	"fmt"
	"math"
	"slices"
)

// smallStep is the number of results after which a step that follows another in one call of fire is interrupted.
const smallStep = 100

// updateFired advances the fired watermark to the current one, unless a window or timer is due.
func (s *Scheduler) updateFired() {
	if s.IsEndUndecided() {
		return
	}
	if len(s.limits) > 0 {
		s.releaseLimits()
	}
	if len(s.early) > 0 && !s.advanceEarlyStages() {
		return
	}
	if s.endIsDue() && slices.ContainsFunc(s.buffering, (*Operator).hasUnflushed) {
		return
	}
	if w := s.merge.Watermark(); !s.InStep() && (w < s.deadline || s.deadline == math.MaxInt64) {
		s.queueWatermark(w)
		s.fired, s.ctx.Fired = w, w
	}
}

// Due reports whether a window or timer must fire before the next record is processed.
func (s *Scheduler) Due() bool {
	if s.IsEndUndecided() {
		return false
	}
	return s.EventTimeDue() || s.wall.deadline <= s.clock && s.wall.mayFire()
}

// EventTimeDue reports whether the watermark has reached a window or timer that has yet to fire.
func (s *Scheduler) EventTimeDue() bool {
	return s.InStep() || s.ReachedDeadline() || slices.ContainsFunc(s.early, (*stage).ReachedDeadline) || s.endIsDue()
}

// FireDue must be called before each record is chosen. If something is due, it fires until the worker must get a chance to commit, and
// returns true. The task must then call it again before it processes a record.
func (s *Scheduler) FireDue() (fired bool, err error) {
	if slices.ContainsFunc(s.chainedUpdates, (*Operator).hasUnflushed) {
		if err := s.flushEarly(s.chainedUpdates); err != nil {
			return false, err
		}
	}
	if !s.Due() {
		return false, nil
	}
	return true, s.fire()
}

// fire fires due windows and timers, until the worker must get a chance to commit.
func (s *Scheduler) fire() error {
	if err := s.fireStep(s.cfg.MaxResults); err != nil {
		return err
	}
	// Most steps have few results. The further ones share a second allowance, so that each does not cost a round of the worker.
	for range s.cfg.MaxResults / smallStep {
		if s.InStep() || !s.EventTimeDue() || !s.Due() || s.cfg.Pause.Load() {
			break
		}
		if err := s.fireStep(smallStep); err != nil {
			return err
		}
	}
	if !s.EventTimeDue() && s.wall.mayFire() {
		return s.wall.fire()
	}
	return nil
}

// fireStep begins or continues a step. It fires upstream first, so that results reach the windows downstream before those close.
func (s *Scheduler) fireStep(limit int) error {
	if err := s.chooseStep(); err != nil {
		return err
	}
	if !s.InStep() {
		if err := s.drainBeforeFire(s.merge.Watermark()); err != nil {
			return fmt.Errorf("task %v: %w", s.cfg.Task, err)
		}
	}
	s.state = firing
	for _, o := range s.ops {
		at, due := o.closingAt(s.steps.current)
		if !due {
			continue
		}
		if slices.ContainsFunc(o.flushFirst, (*Operator).hasUnflushed) {
			return s.flushEarly(o.flushFirst) // and start again, because that may make an earlier operator due, or lower a limit
		}
		if more, err := s.fireOperator(o, at, o.watermark(), limit); more || err != nil {
			return err
		}
		if at >= o.resumed.target {
			o.resumed.Closed, o.resumed.target = max(o.resumed.Closed, o.resumed.target), math.MinInt64
		}
	}
	s.state = reading
	s.findDeadline()
	s.updateFired()
	return nil
}

// flushEarly flushes operators before the commit.
func (s *Scheduler) flushEarly(ops []*Operator) error {
	for _, up := range ops {
		if _, err := s.fireResult(false, up.Flush(s.ctx, s.interval, up.watermark())); err != nil {
			return err
		}
	}
	return nil
}

// fireResult adds the task ID to an error from Fire, or else returns any downstream failure.
func (s *Scheduler) fireResult(more bool, err error) (bool, error) {
	if err != nil {
		return false, fmt.Errorf("task %v: %w", s.cfg.Task, err)
	}
	return more, s.ctx.Err
}

func dueAt(deadline, at int64) bool { return deadline <= at && deadline != math.MaxInt64 }

// findDeadline recomputes the next event-time and wall-clock deadlines.
func (s *Scheduler) findDeadline() {
	for _, st := range s.stages {
		st.deadline = math.MaxInt64
	}
	s.wall.deadline = math.MaxInt64
	for _, o := range s.ops {
		if deadline := ahead(o.Deadline(), o.delay); deadline <= o.limit.current() {
			o.stage.deadline = min(o.stage.deadline, deadline)
		}
		s.wall.lowerDeadline(o.nextWallTimer())
	}
}
