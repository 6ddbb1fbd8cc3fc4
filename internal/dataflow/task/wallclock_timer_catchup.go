package task

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/watermark"
)

// A record that cancels a wall-clock timer may have arrived in time while the task was not running. Restored timers
// therefore wait until the task has caught up: it has processed each input up to the end offset that it saw when it opened.
// The record may also still be upstream of a repartition topic, so watermark records list the writers that have not caught
// up themselves, as uvarint task numbers in the value of their header.

// catchUpWarnAfter is how long timers wait before that is logged, and the time between such warnings, in ms.
const catchUpWarnAfter = 60_000

// A catchUp is the state of a task's wall-clock timers while it catches up.
type catchUp struct {
	from   int64            // timers for this time or later wait; MaxInt64 if none does
	warnAt int64            // wall-clock time of the next warning
	feeds  map[int][]*Input // by repartition sink: the inputs whose records reach it

	cancelers map[*op][]*repartitionInput // the repartition topics whose records can cancel the timers of an operator
}

// beginCatchUp is called once the deadlines of the restored timers are known.
func (t *Task) beginCatchUp() {
	t.catchUp.from = math.MaxInt64
	if t.cfg.Ends == nil || !slices.ContainsFunc(t.cfg.Plan.Nodes, (*graph.Node).HasWallClockTimers) {
		return
	}
	t.catchUp = catchUp{from: t.wallDeadline, warnAt: t.clock + catchUpWarnAfter, feeds: map[int][]*Input{}}
	t.catchUp.cancelers = map[*op][]*repartitionInput{}
	for i, in := range t.inputs {
		in.backlogEnd = t.cfg.Ends[i]
		written := findTopic(t.repartitions, in.Topic)
		if written != nil {
			written.writers.TrackTimers(in.backlogEnd, in.Position)
		}
		reached := t.sub.Reached(t.cfg.Plan.Nodes[in.node], nil)
		for _, o := range t.ops {
			if written != nil && reached[o.node.ID] != nil && o.node.HasCancelableWallTimers() {
				t.catchUp.cancelers[o] = append(t.catchUp.cancelers[o], written)
			}
		}
		for _, sink := range t.sub.Repartitions {
			if reached[sink.ID] != nil {
				t.catchUp.feeds[sink.ID] = append(t.catchUp.feeds[sink.ID], in)
			}
		}
	}
}

func (in *Input) catchingUp() bool {
	writers, end := in.kind.StartupBacklog()
	return (writers > 0 || in.Position() < end) && !in.hasEnded()
}

func (in *Input) hasEnded() bool { return in.done || in.Watermark() == watermark.Infinite }

// wallClock returns the time up to which wall-clock timers may fire.
func (t *Task) wallClock() int64 {
	if t.clock >= t.catchUp.from && slices.ContainsFunc(t.inputs, (*Input).catchingUp) {
		return max(t.catchUp.from, math.MinInt64+1) - 1
	}
	return cmp.Or(t.wall.lastDue, t.clock)
}

// wallClockOf is wallClock for one operator, whose timers may also wait for writers.
func (t *Task) wallClockOf(o *op) int64 {
	until, _ := t.reportedUntil(o)
	return min(t.wallClock(), until)
}

// nextWallTimer returns the time of the operator's next wall-clock timer, or MaxInt64.
func (o *op) nextWallTimer() int64 {
	if clocked, ok := o.Stateful.(flow.Clocked); ok {
		return clocked.WallDeadline()
	}
	return math.MaxInt64
}

func (t *Task) wallDue() bool {
	if t.wallDeadline > t.clock || t.wallDeadline > t.wallClock() {
		return false
	}
	return len(t.catchUp.cancelers) == 0 || slices.ContainsFunc(t.ops, func(o *op) bool { return o.nextWallTimer() <= t.wallClockOf(o) })
}

// endCatchUp runs before timers fire. If some have waited, it delivers the part of the backlog that operators still buffer: results of
// asynchronous calls, and table updates.
func (t *Task) endCatchUp() error {
	firesRestored := t.wallClock() >= t.catchUp.from
	if firesRestored {
		t.catchUp.from = math.MaxInt64
	}
	for _, o := range t.ops {
		awaitedWriters := len(t.catchUp.cancelers[o]) > 0 && o.nextWallTimer() < t.clock-maxWallTurn
		if hasWaited := firesRestored || awaitedWriters; !hasWaited || !o.node.HasWallClockTimers() {
			continue
		}
		if err := t.flushEarly(o.flushFirst); err != nil {
			return err
		}
	}
	return nil
}

func (t *Task) warnOfWaitingTimers() {
	if t.wallDeadline > t.clock || t.clock < t.catchUp.warnAt || t.wallDue() || t.wall.lastDue != 0 {
		return
	}
	i := slices.IndexFunc(t.inputs, (*Input).catchingUp)
	if i < 0 {
		t.warnOfSilentWriter()
		return
	}
	t.catchUp.warnAt = t.clock + catchUpWarnAfter
	in := t.inputs[i]
	writers, end := in.kind.StartupBacklog()
	t.flow.Log.Warn("overdue wall-clock timers are delayed until the task has processed its startup backlog",
		"task", t.ID, "topic", in.Topic, "partition", in.Partition, "offset", in.next, "end_offset", end,
		"upstream_tasks_catching_up", writers)
}

func (t *Task) warnOfSilentWriter() {
	for _, o := range t.ops {
		if until, in := t.reportedUntil(o); o.nextWallTimer() <= t.clock && until < t.clock-catchUpWarnAfter {
			t.catchUp.warnAt = t.clock + catchUpWarnAfter
			t.flow.Log.Warn("overdue wall-clock timers are delayed until every upstream task has reported that it is caught up",
				"task", t.ID, "operator", o.node.Declared(), "topic", in.Topic, "upstream_partition", in.writers.Slowest(),
				"hint", "check that the upstream task is running, the lag of both tasks, and the clocks of their instances")
			return
		}
	}
}

// writersCatchingUp encodes which writers of a repartition topic have not caught up; nil if all have.
func writersCatchingUp(writers []*Task, sink int) (list []byte) {
	for _, t := range writers {
		isBehind := func(in *Input) bool {
			return in.catchingUp() || in.kind.ReportedAt() < t.clock-reportTolerance
		}
		if slices.ContainsFunc(t.catchUp.feeds[sink], isBehind) {
			list = repartition.AppendBehind(list, t.ID.Partition)
		}
	}
	return list
}
