package task

import (
	"math"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/idle"
	"github.com/weirstream/weir/watermark"
)

// A stage is the event-time progress of some of a task's operators. A task has several only if it reads a feedback topic;
// see graph.Sub.Stages. The last stage waits for all inputs, so its watermark is the task's.
type stage struct {
	number   int
	merge    *watermark.Merge // of the inputs of this and earlier stages; the others are set aside
	fired    int64            // everything due at this watermark has been closed
	deadline int64            // the watermark at which something is due
	floor    int64            // see updateStageFloors

	isIdle  []bool // by input, for those that drive the watermark
	renewal idle.Renewal

	firedAtCommit int64
	clockDriven   []*op // the operators of earlier stages that the wall clock can make send records here
}

// reachedDeadline reports whether an operator of the stage has something to close.
func (s *stage) reachedDeadline() bool { return dueAt(s.deadline, s.merge.Watermark()) }

// setIdle reports whether the change has begun or ended a renewal.
func (s *stage) setIdle(input int, isIdle bool, now int64) (concernsAll bool) {
	if s.isIdle[input] == isIdle {
		return false
	}
	s.isIdle[input] = isIdle
	return s.renewal.Change(isIdle, now)
}

// ignores reports whether the watermark may leave out an input with the given idle timeout.
func (s *stage) ignores(input int, timeout, now int64) bool {
	return s.isIdle[input] && !s.renewal.Covers(timeout, now)
}

// openStages resumes each stage from the committed offsets of its own inputs.
func (t *Task) openStages() {
	for range t.sub.LastStage {
		t.stages = append(t.stages, &stage{})
	}
	t.stages = append(t.stages, &t.stage)
	t.early = t.stages[:t.sub.LastStage]
	for number, s := range t.stages {
		at, fired := watermark.None, watermark.None
		for i, in := range t.inputs {
			if m := t.cfg.Committed[i].Meta; in.stage == number {
				at, fired = max(at, m.Task), max(fired, m.Fired)
			}
		}
		at, fired = t.lowerToSlowestTable(at, fired)
		s.number, s.merge, s.fired = number, watermark.NewMerge(len(t.inputs), at), committedFired(t.cfg.Committed, t.sub, number, fired)
		s.floor, s.isIdle = NoLimit.Floor, make([]bool, len(t.inputs))
		driving := 0
		for i, in := range t.inputs {
			if t.drives(in, s) {
				driving++
			}
			if in.stage > number { // not even the end of a bounded run waits for it
				s.merge.SetAside(i)
				s.merge.Set(i, watermark.Infinite)
			}
		}
		s.renewal = idle.NewRenewal(driving) // none is in progress: each input begins with a timeout of its own
	}
	t.noteCommitted()
	if len(t.early) == 0 {
		return
	}
	t.flow.EarlyFired = make([]*int64, len(t.cfg.Plan.Nodes))
	for node, number := range t.sub.Stages {
		if number < t.sub.LastStage {
			t.flow.EarlyFired[node] = &t.stages[number].fired
		}
	}
}

// lowerToSlowestTable returns where the task of serial SQL views resumes. Its inputs disagree after a new view has connected them, and the
// highest watermark would close the windows of the other views early. Frontiers keep closed windows closed, as after a longer grace period.
func (t *Task) lowerToSlowestTable(at, fired int64) (_, _ int64) {
	if !t.cfg.Plan.SQL.IsSerial(t.sub) || len(t.sub.Stores) > checkpoint.MaxFrontiers {
		return at, fired
	}
	for i, in := range t.inputs {
		if m := t.cfg.Committed[i].Meta; !t.isLookupOnly(in) {
			at, fired = min(at, m.Task), min(fired, m.Fired)
		}
	}
	return at, fired
}

func (t *Task) noteCommitted() {
	for _, s := range t.stages {
		s.firedAtCommit = s.fired
	}
}

func (t *Task) stageOf(node int) *stage { return t.stages[t.sub.Stages[node]] }

// watermark returns the watermark of the operator's input.
func (o *op) watermark() int64 { return flow.Behind(o.reach(), o.delay) }

// setWatermark reports the watermark of input i to the stages that wait for it.
func (t *Task) setWatermark(i int, w int64) {
	in := t.inputs[i]
	w = min(max(w, in.limit.Floor), in.limit.Ceiling)
	for _, s := range t.stages[in.stage:] {
		if in.limit.Floor == NoLimit.Floor {
			s.merge.Set(i, w)
		} else {
			s.merge.Set(i, max(w, s.floor))
		}
	}
}

// updateIdle reports whether input i is idle to the stages that wait for it.
func (t *Task) updateIdle(i int) {
	in := t.inputs[i]
	if in.loops { // when an earlier stage resumes, its watermark must not overtake the records that it sends here
		return
	}
	for _, s := range t.stages[in.stage:] {
		idle := in.Idle() && (s.number == in.stage || !slices.ContainsFunc(s.clockDriven, (*op).awaitsClock))
		switch {
		case !t.drives(in, s):
			s.merge.SetIdle(i, idle)
		case s.setIdle(i, idle, t.clock):
			t.applyRenewal(s)
		default:
			s.merge.SetIdle(i, s.ignores(i, in.idleTimeout, t.clock))
		}
	}
}

// drives reports whether a stage takes its watermark from an input.
func (t *Task) drives(in *Input, s *stage) bool { return in.stage <= s.number && !t.isLookupOnly(in) }

// applyRenewal tells the watermark of a stage which inputs to ignore now, and ends the renewal once it covers none.
func (t *Task) applyRenewal(s *stage) {
	coversAny := false
	for i, in := range t.inputs {
		if t.drives(in, s) {
			s.merge.SetIdle(i, s.ignores(i, in.idleTimeout, t.clock))
			coversAny = coversAny || s.renewal.Covers(in.idleTimeout, t.clock)
		}
	}
	if !coversAny {
		s.renewal.End()
	}
}

// eventTimeDue reports whether the watermark has reached a window or timer that has yet to fire.
func (t *Task) eventTimeDue() bool {
	return t.firing || t.reachedDeadline() || t.earlyStageDue() || t.endIsDue()
}

func (t *Task) earlyStageDue() bool {
	for _, s := range t.early {
		if s.reachedDeadline() {
			return true
		}
	}
	return false
}

// advanceEarlyStages notes the progress of the early stages, and reports whether none of them has anything to close. If one
// has, later stages must wait for what it emits.
func (t *Task) advanceEarlyStages() bool {
	for _, s := range t.early {
		if t.firing || s.reachedDeadline() {
			return false
		}
		s.fired = s.merge.Watermark()
	}
	return true
}

func (t *Task) clearDeadlines() {
	for _, s := range t.stages {
		s.deadline = math.MaxInt64
	}
}

// lowerDeadline notes that an operator has something to close when its input reaches the watermark w.
func (t *Task) lowerDeadline(node int, w int64) {
	s := t.stageOf(node)
	s.deadline = min(s.deadline, ahead(w, t.sub.Delays[node]))
}
