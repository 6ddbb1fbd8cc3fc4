package scheduler

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// wallTimers decides when the wall-clock timers of a task fire. All times are in ms.
//
// A record that cancels a timer may have arrived in time while the task was not running. Restored timers therefore wait until the task has
// caught up: it has processed each input up to the end offset that it saw when it opened, and so have the writers of its inputs.
//
// The record may also be waiting upstream of a repartition topic, in the input of a writer that has stopped. A timer therefore waits until
// every writer has reported that it is not behind, at about the timer's time or later. For an ordinary timer, a report from up to
// Config.ReportTolerance earlier will do, so that the timer is punctual while all writers run. A saga must not compensate for a writer
// that stops just before the deadline. It has no tolerance, and its writers report more often.
type wallTimers struct {
	s        *Scheduler
	deadline int64 // when the next timer is due

	restoredFrom int64                  // timers for this time or later wait for the task to catch up; MaxInt64 if none does
	cancelers    map[*Operator][]*input // the repartition topics whose records can cancel the timers of an operator
	warnAt       int64                  // see warnOfWaiting

	share wallShare
}

// catchUpWarnAfter is how long timers wait before that is logged, and the time between such warnings.
const catchUpWarnAfter = 60_000

// HasWallTimerBy reports whether a wall-clock timer is due at or before the given time.
func (s *Scheduler) HasWallTimerBy(ms int64) bool { return s.wall.deadline <= ms }

// lowerDeadline notes a timer. The side run of a backfill fires none, because it must write only in response to input.
func (w *wallTimers) lowerDeadline(at int64) {
	if w.s.plan.Slice == nil {
		w.deadline = min(w.deadline, at)
	}
}

// beginCatchUp is called once the deadlines of the restored timers are known.
func (w *wallTimers) beginCatchUp() {
	s := w.s
	w.restoredFrom = math.MaxInt64
	if !s.cfg.AwaitsBacklog {
		return
	}
	w.restoredFrom, w.warnAt, w.cancelers = w.deadline, s.clock+catchUpWarnAfter, map[*Operator][]*input{}
	for _, in := range s.inputs {
		reached := s.sub.Reached(in.node, nil)
		for _, o := range s.ops {
			if !in.isSource() && reached[o.node.ID] != nil && o.node.HasCancelableWallTimers() {
				w.cancelers[o] = append(w.cancelers[o], in)
			}
		}
		for node, sink := range s.sinks {
			if reached[node] != nil {
				sink.feeds = append(sink.feeds, in)
			}
		}
	}
}

// until returns the time up to which timers may fire.
func (w *wallTimers) until() int64 {
	if w.s.clock >= w.restoredFrom && slices.ContainsFunc(w.s.inputs, (*input).CatchingUp) {
		return max(w.restoredFrom, math.MinInt64+1) - 1
	}
	return cmp.Or(w.share.lastDue, w.s.clock)
}

// untilFor is until for one operator, whose timers may also wait for writers.
func (w *wallTimers) untilFor(o *Operator) int64 {
	reported, _ := w.reportedUntil(o)
	return min(w.until(), reported)
}

// reportedUntil returns the time up to which the writers upstream of o let its timers fire, and the input that sets this limit, if any.
func (w *wallTimers) reportedUntil(o *Operator) (until int64, by *input) {
	tolerance := w.s.cfg.ReportTolerance
	if o.node.Saga != nil {
		tolerance = 0
	}
	until = math.MaxInt64
	for _, in := range w.cancelers[o] {
		if at := ahead(in.ReportedAt(), tolerance); at < until {
			until, by = at, in
		}
	}
	return until, by
}

// isDue reports whether a timer has reached its time, and waits for no record that could cancel it.
func (w *wallTimers) isDue() bool {
	if w.deadline > w.s.clock || w.deadline > w.until() {
		return false
	}
	return len(w.cancelers) == 0 || slices.ContainsFunc(w.s.ops, func(o *Operator) bool { return o.nextWallTimer() <= w.untilFor(o) })
}

// mayFire reports whether a timer is due, and need not wait for anything else.
func (w *wallTimers) mayFire() bool {
	return w.isDue() && !w.s.CallsFull() && (w.s.clock >= w.share.inputUntil || !w.s.cfg.Reader.HasRecord())
}

// fire fires due timers. Fired timers are deleted from the store, so an interrupted call needs no resume position.
func (w *wallTimers) fire() error {
	s := w.s
	defer w.share.charge(s, s.env.Now())
	if err := w.endCatchUp(); err != nil {
		return err
	}
	for _, o := range s.ops {
		now := w.untilFor(o)
		clocked, ok := o.Stateful.(flow.Clocked)
		if !ok || clocked.WallDeadline() > now {
			continue
		}
		s.mustCommit = true
		if more, err := s.fireResult(clocked.FireWall(s.ctx, now, s.cfg.MaxResults)); more || err != nil {
			return err
		}
	}
	s.findDeadline()
	return nil
}

// endCatchUp runs before timers fire. If some have waited, it delivers the part of the backlog that operators still buffer: results of
// asynchronous calls, and table updates.
func (w *wallTimers) endCatchUp() error {
	firesRestored := w.until() >= w.restoredFrom
	if firesRestored {
		w.restoredFrom = math.MaxInt64
	}
	for _, o := range w.s.ops {
		awaitedWriters := len(w.cancelers[o]) > 0 && o.nextWallTimer() < w.s.clock-maxWallTurn
		if hasWaited := firesRestored || awaitedWriters; !hasWaited || !o.node.HasWallClockTimers() {
			continue
		}
		if err := w.s.flushEarly(o.flushFirst); err != nil {
			return err
		}
	}
	return nil
}

func (w *wallTimers) warnOfWaiting() {
	s := w.s
	if w.deadline > s.clock || s.clock < w.warnAt || w.isDue() || w.share.lastDue != 0 {
		return
	}
	i := slices.IndexFunc(s.inputs, (*input).CatchingUp)
	if i < 0 {
		w.warnOfSilentWriter()
		return
	}
	w.warnAt = s.clock + catchUpWarnAfter
	topic, backlog := s.plan.TopicOf(s.inputs[i].node), s.inputs[i].Backlog()
	s.env.Log.Warn("overdue wall-clock timers are delayed until the task has processed its startup backlog",
		"task", s.cfg.Task, "topic", topic, "partition", s.env.Partition, "offset", backlog.Offset, "end_offset", backlog.End,
		"upstream_tasks_catching_up", backlog.Writers)
}

func (w *wallTimers) warnOfSilentWriter() {
	s := w.s
	for _, o := range s.ops {
		if until, in := w.reportedUntil(o); o.nextWallTimer() <= s.clock && until < s.clock-catchUpWarnAfter {
			w.warnAt = s.clock + catchUpWarnAfter
			s.env.Log.Warn("overdue wall-clock timers are delayed until every upstream task has reported that it is caught up",
				"task", s.cfg.Task, "operator", o.node.Declared(), "topic", s.plan.TopicOf(in.node), "upstream_partition", in.Backlog().Slowest,
				"hint", "check that the upstream task is running, the lag of both tasks, and the clocks of their instances")
			return
		}
	}
}
