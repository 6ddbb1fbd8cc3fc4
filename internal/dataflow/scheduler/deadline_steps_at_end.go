package scheduler

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// The infinite watermark of a bounded run is not time that passes: it expires no row, and a later run continues where the last window
// closed. So a step at the end fires only one operator, at a deadline of its own, and leaves the fired watermark where it is.

// lastEventTime is the end of the year 9999. Later timers mark the end of a bounded run.
const lastEventTime = 253_402_300_799_999

// A resultChecker is an operator whose NextResult may be a time although it has no result left. It is asked only once nothing
// upstream has one.
type resultChecker interface {
	HasResults() (bool, error)
}

// nextStepAtEnd returns the next step once a stage has an infinite watermark. After the last result, that is a whole step.
func (s *Scheduler) nextStepAtEnd() (step, error) {
	for _, o := range s.ops {
		if at := o.Resume(); at != eventtime.None {
			return step{until: ahead(at, o.delay), only: o}, nil
		}
	}
	next := wholeStep
	for _, o := range s.steps.emitters {
		if slices.ContainsFunc(o.flushFirst, (*Operator).hasUnflushed) { // a held record may have the earliest deadline
			if err := s.flushEarly(o.flushFirst); err != nil {
				return next, err
			}
		}
	}
	for _, o := range s.steps.emitters {
		var err error
		if o.hasResultsLeft, err = s.fireResult(s.steps.checkResults(o)); err != nil {
			return next, err
		}
		mayFire := o.hasResultsLeft && !slices.ContainsFunc(s.steps.upstream[o], s.steps.emitsOutOfTime)
		if d := o.nextResult(); mayFire && d <= o.reach() && d < next.until {
			next = step{until: d, only: o}
		}
	}
	if next == wholeStep {
		return next, s.flushEarly(s.buffering)
	}
	return next, nil
}

// checkResults computes Operator.hasResultsLeft, which must be up to date for the emitters upstream.
func (s *deadlineSteps) checkResults(o *Operator) (bool, error) {
	checker, canCheck := o.Stateful.(resultChecker)
	switch {
	case o.nextResult() == math.MaxInt64:
		return false, nil
	case o.reach() != eventtime.Infinite:
		return true, nil
	case o.node.Properties().Watermark != graph.Fires:
		return false, nil
	case canCheck && !s.awaitsResults(o):
		return checker.HasResults()
	}
	return true, nil
}

func (s *deadlineSteps) awaitsResults(o *Operator) bool {
	return slices.ContainsFunc(s.upstream[o], func(up *Operator) bool { return up.hasResultsLeft })
}

// emitsOutOfTime reports whether o will emit results whose time is unrelated to their deadline, so that the operators downstream must
// wait for all of them. The last result of a global window has the time of its key's latest record.
func (s *deadlineSteps) emitsOutOfTime(o *Operator) bool {
	switch {
	case o.reach() != eventtime.Infinite:
		return false
	case o.node.Triggered:
		return o.hasResultsLeft || s.awaitsResults(o)
	}
	return o.hasResultsLeft && o.NextResult() > lastEventTime
}

// endIsDue reports whether the end of the input has yet to pass the buffering operators. It cannot wait in their queues like another
// watermark, because their records may add steps.
func (s *Scheduler) endIsDue() bool {
	return len(s.buffering) > 0 && s.steps.enabled() && s.merge.Watermark() == eventtime.Infinite && s.fired != eventtime.Infinite
}

// linkTimers finds the processors that depend on order, and get the records of each source without waiting for a deadline.
func (s *Scheduler) linkTimers() {
	s.steps.timers = map[int][]*Operator{}
	for _, source := range s.sub.Sources {
		reached := s.sub.Reached(source, func(n *graph.Node) bool { return n.EmitsAtDeadlines() && !n.IsProcessor() })
		for _, o := range s.steps.emitters {
			_, hasTimers := o.Stateful.(timerOperator)
			if hasTimers && !o.node.AnyOrder && !source.LookupOnly && reached[o.node.ID] != nil {
				s.steps.timers[source.ID] = append(s.steps.timers[source.ID], o)
			}
		}
	}
}

// HasTimerBy reports whether the next record of a source node would pass an event-time timer that is due at the task watermark w.
func (s *Scheduler) HasTimerBy(source int, w int64) (bool, error) {
	if w < s.deadline {
		return false, nil
	}
	for _, o := range s.steps.timers[source] {
		if found, err := o.Stateful.(timerOperator).HasTimerBy(flow.Behind(w, o.delay)); found || err != nil {
			return s.fireResult(found, err)
		}
	}
	return false, nil
}
