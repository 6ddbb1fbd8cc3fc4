package scheduler

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/store"
)

// Suppose that SortByTime holds records of the times 0 and 10, and that each sets a timer downstream for 3 later. If the watermark jumps
// to 20, and each operator fires all that is due, the second record resets the timer that should have fired at 3. Where that can matter,
// a task therefore fires in steps, as if its watermark had stopped at each deadline.

// maxPeriods limits the periods without a record that a periodic timer fires for, because one wrong timestamp can skip decades.
const maxPeriods = 10_000

// A step is one pass over the operators, upstream first.
type step struct {
	until int64     // the task watermark up to which they fire
	only  *Operator // if not nil, no other operator fires; see nextStepAtEnd
}

// wholeStep fires all that is due.
var wholeStep = step{until: eventtime.Infinite}

// deadlineSteps is what a task needs to fire in steps.
type deadlineSteps struct {
	current  step                      // valid while Scheduler.InStep
	emitters []*Operator               // the operators whose deadlines can have results, in firing order; nil if all steps are whole
	upstream map[*Operator][]*Operator // by emitter: the emitters that fire before it
	timers   map[int][]*Operator       // by source node; see HasTimerBy
}

func (s *deadlineSteps) enabled() bool { return len(s.emitters) > 0 }

// A timerOperator is a processor, which must know more about a step than where it ends.
type timerOperator interface {
	FireStep(c *flow.Context, s store.TimerStep, limit int) (more bool, err error)
	HasTimerBy(ms int64) (bool, error)
}

// linkSteps finds the emitters, and the step that the last commit interrupted.
func (s *Scheduler) linkSteps() {
	s.steps.current = wholeStep
	if !s.needsSteps() {
		return
	}
	s.steps.current, s.steps.upstream = step{until: s.fired}, map[*Operator][]*Operator{}
	for _, o := range s.ops {
		s.steps.current.until = max(s.steps.current.until, flow.Shift(o.resumed.target, o.delay))
		if !o.node.EmitsAtDeadlines() {
			continue
		}
		before := s.sub.AllFiringBefore(o.node)
		s.steps.upstream[o] = slices.DeleteFunc(slices.Clone(s.steps.emitters), func(up *Operator) bool { return !before[up.node.ID] })
		s.steps.emitters = append(s.steps.emitters, o)
	}
	s.linkTimers()
}

// needsSteps reports whether steps can change a result. A single built-in operator emits in the order of its deadlines anyway, but
// the records of an ordered topic also carry the step in which they were written.
func (s *Scheduler) needsSteps() bool {
	seesSteps := func(n *graph.Node) bool {
		return s.plan.SubOf(n) == s.sub && (n.IsProcessor() || n.Kind == graph.RepartitionSink && n.Ordered)
	}
	hasEmitter := slices.ContainsFunc(s.ops, func(o *Operator) bool { return o.node.EmitsAtDeadlines() })
	return s.sub.OrderedDeadlines && hasEmitter && (len(s.ops) > 1 || slices.ContainsFunc(s.plan.Nodes, seesSteps))
}

// nextResult returns a lower bound for the task watermark at which the operator emits its next result, or MaxInt64.
func (o *Operator) nextResult() int64 { return ahead(max(o.NextResult(), o.Deadline()), o.delay) }

// reach returns the task watermark up to which the operator may fire.
func (o *Operator) reach() int64 { return min(o.stage.merge.Watermark(), o.limit.current()) }

// nextDeadline returns the task watermark of the earliest result that is due. Timers that were set in the past count as due now.
func (s *Scheduler) nextDeadline() (d int64, due bool) {
	d = math.MaxInt64
	for _, o := range s.steps.emitters {
		if next := o.nextResult(); dueAt(next, o.reach()) {
			d = min(d, max(next, min(o.stage.fired, o.limit.fired())))
		}
	}
	return d, d != math.MaxInt64
}

// chooseStep sets the current step, unless an interrupted one continues.
func (s *Scheduler) chooseStep() (err error) {
	if !s.steps.enabled() {
		return nil
	}
	highest := eventtime.None
	for _, st := range s.stages {
		highest = max(highest, st.merge.Watermark())
	}
	switch {
	case highest == eventtime.Infinite:
		if !s.InStep() || s.steps.current.only == nil {
			s.steps.current, err = s.nextStepAtEnd()
		}
	case !s.InStep():
		d, _ := s.nextDeadline()
		s.steps.current = step{until: min(d, highest)} // without a result, it only deletes expired state
		s.raiseFired(flow.Behind(s.steps.current.until, 1))
	}
	return err
}

// raiseFired is like updateFired, for a watermark w at which no result is due.
func (s *Scheduler) raiseFired(w int64) {
	s.releaseLimits()
	for _, st := range s.early {
		st.fired = max(st.fired, min(w, st.merge.Watermark()))
	}
	if w = min(w, s.merge.Watermark()); w > s.fired {
		s.queueWatermark(w)
		s.fired, s.ctx.Fired = w, w
	}
}

// fireOperator fires o at the watermark at, on the way to horizon. Both are watermarks of its input.
func (s *Scheduler) fireOperator(o *Operator, at, horizon int64, limit int) (more bool, err error) {
	s.mustCommit = true
	if horizon == eventtime.Infinite { // results without a time of their own must not rank before the deadlines that their stamps pass
		s.cfg.Reader.BeginDeadline(s.fired)
	}
	upstream, isEmitter := s.steps.upstream[o]
	if !isEmitter || at == eventtime.Infinite {
		return s.fireResult(o.Fire(s.ctx, at, limit))
	}
	if dueAt(o.NextResult(), at) {
		s.cfg.Reader.BeginDeadline(ahead(at, o.delay))
	}
	timers, ok := o.Stateful.(timerOperator)
	if !ok {
		return s.fireResult(o.Fire(s.ctx, at, limit))
	}
	st := store.TimerStep{At: at, AtEnd: horizon == eventtime.Infinite}
	for _, up := range upstream {
		if !st.AtEnd || up.hasResultsLeft {
			horizon = min(horizon, flow.Behind(up.nextResult(), o.delay+1))
		}
	}
	st.Horizon, st.Last = max(at, horizon), horizon == eventtime.Infinite
	st.Skips = s.cfg.Reader.SkippedPeriods()
	if st.Skips != nil || len(upstream) > 0 {
		st.Periods = maxPeriods
	}
	return s.fireResult(timers.FireStep(s.ctx, st, limit))
}
