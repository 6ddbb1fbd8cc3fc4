package task

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/watermark"
)

// Idle reports whether all inputs that drive the watermark are idle.
func (t *Task) Idle() bool { return t.idle(&t.stage) }

// idle reports whether all inputs for which a stage waits are idle.
func (t *Task) idle(s *stage) bool {
	return !slices.ContainsFunc(t.inputs, func(in *Input) bool { return !in.Idle() && t.drives(in, s) })
}

// expireRenewals stops waiting for the idle inputs whose renewed timeout has passed.
func (t *Task) expireRenewals() {
	for _, s := range t.stages {
		if s.renewal.InProgress() {
			t.applyRenewal(s)
		}
	}
}

// advanceWhileIdle advances event time with the wall clock while all inputs are idle, if all their strategies enable
// that. Event time cannot advance before the first record. A task that reads only repartition topics follows their writers.
func (t *Task) advanceWhileIdle(nowMs int64) {
	advances, readsSource := t.followsClock, false
	for _, in := range t.inputs {
		if !t.isLookupOnly(in) && in.stage == 0 {
			advances, readsSource = advances && in.kind.Quiet(), readsSource || !in.Internal
		}
	}
	switch first := t.stages[0]; {
	case !advances || !readsSource:
		t.idleSince = watermark.None
	case t.idleSince == watermark.None:
		t.idleSince, t.idleAt = nowMs, first.merge.Watermark()
	case t.idleAt != watermark.None && t.idleAt != watermark.Infinite && t.idle(first) && !slices.ContainsFunc(t.inputs, (*Input).held):
		first.merge.Advance(t.idleAt + nowMs - t.idleSince)
	}
}

// A task whose event time follows the wall clock may be arbitrarily far behind the others, for example if its last record is a
// week old. It is idle like any other, so that it does not hold them back. The exception is a task with an open window, a timer
// or a row whose expiry is emitted: the clock will produce that result, which must not be late. Whatever receives the result on
// another watermark therefore keeps waiting for the task. That is the reader of a repartition topic, or a later stage of the task
// itself. State that expires without output is no reason to wait.

// linkClockDriven finds the operators that send results to each repartition sink, and to each stage, as the wall clock advances
// event time.
func (t *Task) linkClockDriven(byNode map[int]*op) {
	plan := t.cfg.Plan
	clockDriven := func(nodes []*graph.Node) (ops []*op) {
		for _, n := range nodes {
			if o := byNode[n.ID]; o != nil && (n.HasFrontier() || n.Store != nil && n.Store.TTL > 0) && plan.MovedByClock(n) {
				ops = append(ops, o)
			}
		}
		return ops
	}
	t.followsClock, t.clockDriven = plan.FollowsClock(t.sub), map[int][]*op{}
	for _, sink := range t.sub.Repartitions {
		t.clockDriven[sink.ID] = clockDriven(plan.Upstream(sink))
	}
	for _, s := range t.stages[1:] {
		s.clockDriven = clockDriven(plan.EarlierNodes(t.sub, s.number))
	}
}

// awaitsClock reports whether the wall clock may make the operator emit a result without a further input record.
func (o *op) awaitsClock() bool {
	if o.stage.merge.Watermark() == watermark.None { // the clock has nothing to start from
		return false
	}
	if _, pending := o.limit.progress(); pending || slices.ContainsFunc(o.flushFirst, (*op).hasUnflushed) {
		return true // a record is on its way to the operator
	}
	return o.NextResult() <= lastEventTime
}

// followEarlierStages lets each stage that may wait for the clock in an earlier one see how far that has come. The idle inputs of
// the earlier stages stand in for it: they take its watermark, and are idle for the later stage once nothing awaits the clock.
func (t *Task) followEarlierStages() {
	for _, s := range t.stages[1:] {
		if len(s.clockDriven) == 0 {
			continue
		}
		for i, in := range t.inputs {
			if in.stage < s.number && !in.loops && !in.done && in.Idle() {
				s.merge.Set(i, max(in.Watermark(), t.stages[s.number-1].merge.Watermark()))
				t.updateIdle(i)
			}
		}
	}
}
