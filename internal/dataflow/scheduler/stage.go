package scheduler

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/idle"
)

// A stage is the event-time progress of some of a task's operators. A task has several only if it reads a feedback topic;
// see graph.Sub.Stages. The last stage waits for all inputs, so its watermark is the task's.
type stage struct {
	number   int
	inputs   []*input         // all those of the task
	merge    *eventtime.Merge // of the inputs of this and earlier stages; the others are set aside
	fired    int64            // everything due at this watermark has been closed
	deadline int64            // the watermark at which something is due
	floor    int64            // see Update.LoadBounds

	isIdle  []bool // by input
	renewal idle.Renewal

	firedAtCommit int64
	clockDriven   []*Operator // the operators of earlier stages that the wall clock can make send records here
}

// ReachedDeadline reports whether an operator of the stage has something to close.
func (s *stage) ReachedDeadline() bool { return dueAt(s.deadline, s.merge.Watermark()) }

// follows reports whether the stage takes its watermark from an input.
func (s *stage) follows(in *input) bool { return in.stage <= s.number && !in.node.LookupOnly }

// Idle reports whether all inputs that drive the watermark are idle.
func (s *stage) Idle() bool {
	return !slices.ContainsFunc(s.inputs, func(in *input) bool { return !in.Idle() && s.follows(in) })
}

// setIdle notes whether input i is idle.
func (s *stage) setIdle(i int, isIdle bool, now int64) {
	hasChanged := s.isIdle[i] != isIdle
	s.isIdle[i] = isIdle
	switch {
	case !s.follows(s.inputs[i]):
		s.merge.SetIdle(i, isIdle)
	case hasChanged && s.renewal.Change(isIdle, now):
		s.applyRenewal(now)
	default:
		s.merge.SetIdle(i, isIdle && !s.renewal.Covers(s.inputs[i].idleTimeout, now))
	}
}

// applyRenewal tells the watermark which inputs to ignore now, and ends the renewal once it covers none.
func (s *stage) applyRenewal(now int64) {
	coversAny := false
	for i, in := range s.inputs {
		if s.follows(in) {
			covers := s.renewal.Covers(in.idleTimeout, now)
			s.merge.SetIdle(i, s.isIdle[i] && !covers)
			coversAny = coversAny || covers
		}
	}
	if !coversAny {
		s.renewal.End()
	}
}

// openStages resumes each stage from the committed offsets of its own inputs.
func (s *Scheduler) openStages() {
	for range s.sub.LastStage {
		s.stages = append(s.stages, &stage{})
	}
	s.stages = append(s.stages, &s.stage)
	s.early = s.stages[:s.sub.LastStage]
	for number, st := range s.stages {
		at, fired := eventtime.None, eventtime.None
		for i, in := range s.inputs {
			if m := s.cfg.Committed[i].Meta; in.stage == number {
				at, fired = max(at, m.Task), max(fired, m.Fired)
			}
		}
		at, fired = s.lowerToSlowestTable(at, fired)
		st.number, st.merge, st.fired = number, eventtime.NewMerge(len(s.inputs), at), committedFired(s.cfg.Committed, s.sub, number, fired)
		st.inputs, st.firedAtCommit = s.inputs, st.fired
		st.floor, st.isIdle = eventtime.None, make([]bool, len(s.inputs))
		driving := 0
		for i, in := range s.inputs {
			if st.follows(in) {
				driving++
			}
			if in.stage > number { // not even the end of a bounded run waits for it
				st.merge.SetAside(i)
				st.merge.Set(i, eventtime.Infinite)
			}
		}
		st.renewal = idle.NewRenewal(driving) // none is in progress: each input begins with a timeout of its own
	}
	if len(s.early) == 0 {
		return
	}
	s.env.EarlyFired = make([]*int64, len(s.plan.Nodes))
	for node, number := range s.sub.Stages {
		if number < s.sub.LastStage {
			s.env.EarlyFired[node] = &s.stages[number].fired
		}
	}
}

// lowerToSlowestTable returns where the task of serial SQL views resumes. Its inputs disagree after a new view has connected them, and the
// highest watermark would close the windows of the other views early. Frontiers keep closed windows closed, as after a longer grace period.
func (s *Scheduler) lowerToSlowestTable(at, fired int64) (_, _ int64) {
	if !s.plan.SQL.IsSerial(s.sub) || len(s.sub.Stores) > checkpoint.MaxFrontiers {
		return at, fired
	}
	for i, in := range s.inputs {
		if m := s.cfg.Committed[i].Meta; !in.node.LookupOnly {
			at, fired = min(at, m.Task), min(fired, m.Fired)
		}
	}
	return at, fired
}

func (s *Scheduler) stageOf(node int) *stage { return s.stages[s.sub.Stages[node]] }

// advanceEarlyStages notes the progress of the early stages, and reports whether none of them has anything to close. If one
// has, later stages must wait for what it emits.
func (s *Scheduler) advanceEarlyStages() bool {
	for _, st := range s.early {
		if s.InStep() || st.ReachedDeadline() {
			return false
		}
		st.fired = st.merge.Watermark()
	}
	return true
}

// lowerDeadline notes that an operator has something to close when its input reaches the watermark w.
func (s *Scheduler) lowerDeadline(node int, w int64) {
	st := s.stageOf(node)
	st.deadline = min(st.deadline, ahead(w, s.sub.Delays[node]))
}

// excludeLookupOnly excludes lookup-only inputs from the watermark.
func (s *Scheduler) excludeLookupOnly() {
	for _, st := range s.stages {
		if st != &s.stage && !slices.ContainsFunc(s.inputs, st.follows) {
			continue // a stage that waits for no input would never advance
		}
		for i, in := range s.inputs {
			if in.node.LookupOnly && in.stage <= st.number {
				st.merge.SetAside(i)
			}
		}
	}
}
