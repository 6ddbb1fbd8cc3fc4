package scheduler

import (
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// An idleClock advances event time with the wall clock while all inputs are idle, if all their strategies enable that. Event time cannot
// advance before the first record, or while an input is held. A task that reads only repartition topics follows their writers.
type idleClock struct {
	isEnabled bool  // see graph.Plan.FollowsClock
	since     int64 // wall-clock time at which all inputs became idle; None if any is active
	from      int64 // the watermark at that time
}

func (c *idleClock) advance(first *stage, now int64) {
	advances, readsSource := c.isEnabled, false
	for _, in := range first.inputs {
		if first.follows(in) {
			advances, readsSource = advances && in.Quiet(), readsSource || in.isSource()
		}
	}
	switch {
	case !advances || !readsSource:
		c.since = eventtime.None
	case c.since == eventtime.None:
		c.since, c.from = now, first.merge.Watermark()
	case c.from != eventtime.None && c.from != eventtime.Infinite && first.Idle() && !slices.ContainsFunc(first.inputs, (*input).Held):
		first.merge.Advance(c.from + now - c.since)
	}
}

// AdvanceWhileIdle lets event time follow the wall clock, if the inputs are idle and allow that.
func (u Update) AdvanceWhileIdle() { u.s.idleClock.advance(u.s.stages[0], u.s.clock) }

// AdvanceIdleTo raises the watermark of the first stage to w, if that reads only sources, and ignores them all as idle.
func (u Update) AdvanceIdleTo(w int64) {
	followsWriters := slices.ContainsFunc(u.s.inputs, func(in *input) bool { return in.stage == 0 && !in.isSource() })
	if first := u.s.stages[0].merge; !followsWriters && first.Idle() {
		first.Advance(w)
	}
}

// A task whose event time follows the wall clock may be arbitrarily far behind the others, for example if its last record is a
// week old. It is idle like any other, so that it does not hold them back. The exception is a task with an open window, a timer
// or a row whose expiry is emitted: the clock will produce that result, which must not be late. Whatever receives the result on
// another watermark therefore keeps waiting for the task. That is the reader of a repartition topic, or a later stage of the task
// itself. State that expires without output is no reason to wait.

// linkClockDriven finds the operators that send results to each repartition sink, and to each stage, as the wall clock advances
// event time.
func (s *Scheduler) linkClockDriven() {
	plan := s.plan
	clockDriven := func(nodes []*graph.Node) (ops []*Operator) {
		for _, n := range nodes {
			if o := s.byNode[n.ID]; o != nil && (n.HasFrontier() || n.Store != nil && n.Store.TTL > 0) && plan.MovedByClock(n) {
				ops = append(ops, o)
			}
		}
		return ops
	}
	for _, sink := range s.sub.Repartitions {
		s.sinks[sink.ID].clockDriven = clockDriven(plan.Upstream(sink))
	}
	for _, st := range s.stages[1:] {
		st.clockDriven = clockDriven(plan.EarlierNodes(s.sub, st.number))
	}
}

// awaitsClock reports whether the wall clock may make the operator emit a result without a further input record.
func (o *Operator) awaitsClock() bool {
	if o.stage.merge.Watermark() == eventtime.None { // the clock has nothing to start from
		return false
	}
	if _, pending := o.limit.progress(); pending || slices.ContainsFunc(o.flushFirst, (*Operator).hasUnflushed) {
		return true // a record is on its way to the operator
	}
	return o.NextResult() <= lastEventTime
}

// followEarlierStages lets each stage that may wait for the clock in an earlier one see how far that has come. The idle inputs of
// the earlier stages stand in for it: they take its watermark, and are idle for the later stage once nothing awaits the clock.
func (u Update) followEarlierStages() {
	s := u.s
	for _, st := range s.stages[1:] {
		if len(st.clockDriven) == 0 {
			continue
		}
		for i, in := range s.inputs {
			if in.stage < st.number && !in.node.Loops && !in.Done() && in.Idle() {
				st.merge.Set(i, max(in.Watermark(), s.stages[st.number-1].merge.Watermark()))
				u.CheckIdle(i)
			}
		}
	}
}
