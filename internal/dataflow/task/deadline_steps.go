package task

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/storehooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/watermark"
)

// Suppose that SortByTime holds records of the times 0 and 10, and that each sets a timer downstream for 3 later. If the watermark jumps
// to 20, and each operator fires all that is due, the second record resets the timer that should have fired at 3. Where that can matter,
// a task therefore fires in steps, as if its watermark had stopped at each deadline.

// maxPeriods limits the periods without a record that a periodic timer fires for, because one wrong timestamp can skip decades.
const maxPeriods = 10_000

// A step is one pass over the operators, upstream first.
type step struct {
	until int64 // the task watermark up to which they fire
	only  *op   // if not nil, no other operator fires; see nextStepAtEnd
}

// wholeStep fires all that is due.
var wholeStep = step{until: watermark.Infinite}

// deadlineSteps is what a task needs to fire in steps.
type deadlineSteps struct {
	current  step          // valid while Task.firing
	emitters []*op         // the operators whose deadlines can have results, in firing order; nil if the task takes only whole steps
	upstream map[*op][]*op // by emitter: the emitters that fire before it
}

func (s *deadlineSteps) enabled() bool { return len(s.emitters) > 0 }

// A timerOperator is a processor, which must know more about a step than where it ends.
type timerOperator interface {
	FireStep(c *flow.Context, s storehooks.TimerStep, limit int) (more bool, err error)
}

// linkSteps finds the emitters, and the step that the last commit interrupted.
func (t *Task) linkSteps() {
	t.steps.current = wholeStep
	if !t.needsSteps() {
		return
	}
	t.steps.current, t.steps.upstream = step{until: t.fired}, map[*op][]*op{}
	for _, o := range t.ops {
		t.steps.current.until = max(t.steps.current.until, flow.Shift(o.resumed.target, o.delay))
		if !o.node.EmitsAtDeadlines() {
			continue
		}
		before := t.sub.AllFiringBefore(o.node)
		t.steps.upstream[o] = slices.DeleteFunc(slices.Clone(t.steps.emitters), func(up *op) bool { return !before[up.node.ID] })
		t.steps.emitters = append(t.steps.emitters, o)
	}
}

// needsSteps reports whether steps can change a result. A single built-in operator emits in the order of its deadlines anyway, but
// the records of an ordered topic also carry the step in which they were written.
func (t *Task) needsSteps() bool {
	seesSteps := func(n *graph.Node) bool {
		return t.cfg.Plan.SubOf(n) == t.sub && (n.IsProcessor() || n.Kind == graph.RepartitionSink && n.Ordered)
	}
	hasEmitter := slices.ContainsFunc(t.ops, func(o *op) bool { return o.node.EmitsAtDeadlines() })
	return t.sub.OrderedDeadlines && hasEmitter && (len(t.ops) > 1 || slices.ContainsFunc(t.cfg.Plan.Nodes, seesSteps))
}

// nextResult returns a lower bound for the task watermark at which the operator emits its next result, or MaxInt64.
func (o *op) nextResult() int64 { return ahead(max(o.NextResult(), o.Deadline()), o.delay) }

// reach returns the task watermark up to which the operator may fire.
func (o *op) reach() int64 { return min(o.stage.merge.Watermark(), o.limit.current()) }

// nextDeadline returns the task watermark of the earliest result that is due. Timers that were set in the past count as due now.
func (t *Task) nextDeadline() (d int64, due bool) {
	d = math.MaxInt64
	for _, o := range t.steps.emitters {
		if next := o.nextResult(); dueAt(next, o.reach()) {
			d = min(d, max(next, min(o.stage.fired, o.limit.fired())))
		}
	}
	return d, d != math.MaxInt64
}

// chooseStep sets the current step, unless an interrupted one continues.
func (t *Task) chooseStep() (err error) {
	if !t.steps.enabled() {
		return nil
	}
	highest := watermark.None
	for _, s := range t.stages {
		highest = max(highest, s.merge.Watermark())
	}
	switch {
	case highest == watermark.Infinite:
		if !t.firing || t.steps.current.only == nil {
			t.steps.current, err = t.nextStepAtEnd()
		}
	case !t.firing:
		d, _ := t.nextDeadline()
		t.steps.current = step{until: min(d, highest)} // without a result, it only deletes expired state
		t.raiseFired(flow.Behind(t.steps.current.until, 1))
	}
	return err
}

// raiseFired is like updateFired, for a watermark w at which no result is due.
func (t *Task) raiseFired(w int64) {
	t.releaseLimits()
	for _, s := range t.early {
		s.fired = max(s.fired, min(w, s.merge.Watermark()))
	}
	if w = min(w, t.merge.Watermark()); w > t.fired {
		t.queueWatermark(w)
		t.fired, t.ctx.Fired = w, w
	}
}

// fireOperator fires o at the watermark at, on the way to horizon. Both are watermarks of its input.
func (t *Task) fireOperator(o *op, at, horizon int64, limit int) (more bool, err error) {
	t.mustCommit = true
	if horizon == watermark.Infinite { // results without a time of their own must not rank before the deadlines that their stamps pass
		t.beginDeadline(t.fired)
	}
	upstream, isEmitter := t.steps.upstream[o]
	if !isEmitter || at == watermark.Infinite {
		return t.fireResult(o.Fire(&t.ctx, at, limit))
	}
	if dueAt(o.NextResult(), at) {
		t.beginDeadline(ahead(at, o.delay))
	}
	timers, ok := o.Stateful.(timerOperator)
	if !ok {
		return t.fireResult(o.Fire(&t.ctx, at, limit))
	}
	s := storehooks.TimerStep{At: at, AtEnd: horizon == watermark.Infinite}
	for _, up := range upstream {
		if !s.AtEnd || up.hasResultsLeft {
			horizon = min(horizon, flow.Behind(up.nextResult(), o.delay+1))
		}
	}
	s.Horizon, s.Last = max(at, horizon), horizon == watermark.Infinite
	switch {
	case len(t.order.laned) > 0 && t.order.format >= repartition.OrderedFormat: // its watermark jumps with the writers' commits
		s.Periods, s.Skips = maxPeriods, &t.order.outOfOrder
	case len(upstream) > 0:
		s.Periods = maxPeriods
	}
	return t.fireResult(timers.FireStep(&t.ctx, s, limit))
}
