package scheduler

import (
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// An Input is a partition that the task reads.
type Input interface {
	// Watermark returns the input's own watermark. The task decides when that counts; see Update.SetWatermark.
	Watermark() int64
	// Bounds returns the range of the watermarks that count. It is read by New and Update.LoadBounds.
	Bounds() (floor, ceiling int64)
	// Idle reports whether the input is confirmed to be idle, and has nothing to process.
	Idle() bool
	// Quiet is like Idle, but ignores unprocessed offsets, which may turn out to hold no event time.
	Quiet() bool
	// Held reports whether the task has stopped reading the input for now.
	Held() bool
	// Done reports whether a bounded run has read a source to its end.
	Done() bool

	// CatchingUp reports whether the task or a writer of the input has yet to process the backlog that it found when it opened.
	CatchingUp() bool
	// ProcessedUntil returns a wall-clock time such that the task has processed all records that had reached this input, or a source topic
	// upstream of it, by then.
	ProcessedUntil() int64
	// Backlog explains CatchingUp and ProcessedUntil, for a warning.
	Backlog() Backlog
}

// A Backlog is what wall-clock timers wait for in one input.
type Backlog struct {
	Offset, End int64
	Writers     int // the number of those that are catching up
	Slowest     int // the writer with the oldest report; negative for a source
}

// An input is an Input with its place in the topology.
type input struct {
	Input
	node           *graph.Node
	stage          int
	idleTimeout    int64       // see graph.Plan.IdleTimeout
	flushFirst     []*Operator // buffering operators to flush before processing a record
	floor, ceiling int64       // see Input.Bounds

	cancels           []*Operator // those whose wall-clock timers wait for its records
	cancelsDownstream bool        // so do the timers of other tasks
}

func (in *input) isSource() bool { return in.node.Kind != graph.RepartitionSource }

// An Update passes the progress of inputs to a scheduler. It is valid only during the call of Scheduler.Update.
type Update struct{ s *Scheduler }

// Update lets change move the watermark. The operators then count as having fired up to it, unless something is due.
func (s *Scheduler) Update(change func(Update)) {
	change(Update{s})
	s.updateFired()
}

// RecordsQueued notes that input i may no longer be idle. It needs no Update, because new records can only hold the watermark back.
func (s *Scheduler) RecordsQueued(i int) { Update{s}.CheckIdle(i) }

// SetWatermark passes the watermark of input i to the stages that wait for it.
func (u Update) SetWatermark(i int, w int64) {
	in := u.s.inputs[i]
	w = min(max(w, in.floor), in.ceiling)
	for _, st := range u.s.stages[in.stage:] {
		if in.floor == eventtime.None {
			st.merge.Set(i, w)
		} else {
			st.merge.Set(i, max(w, st.floor))
		}
	}
}

// CheckIdle tells the stages that wait for input i whether it is idle.
func (u Update) CheckIdle(i int) {
	in := u.s.inputs[i]
	if in.node.Loops { // when an earlier stage resumes, its watermark must not overtake the records that it sends here
		return
	}
	for _, st := range u.s.stages[in.stage:] {
		isIdle := in.Idle() && (st.number == in.stage || !slices.ContainsFunc(st.clockDriven, (*Operator).awaitsClock))
		st.setIdle(i, isIdle, u.s.clock)
	}
}

// LoadBounds applies the present Input.Bounds to later calls of SetWatermark.
//
// Each later stage gets the lowest floor of its own inputs. For that stage, it also applies to the earlier inputs that have a floor. Their
// ceiling is that of their own stage, which a later one passes in the application while they are idle.
func (u Update) LoadBounds() {
	for _, in := range u.s.inputs {
		in.floor, in.ceiling = in.Bounds()
	}
	for _, st := range u.s.stages[1:] {
		var floors []int64
		for _, in := range u.s.inputs {
			if in.stage == st.number && !in.node.LookupOnly {
				floors = append(floors, in.floor)
			}
		}
		if len(floors) > 0 {
			st.floor = slices.Min(floors)
		}
	}
}

// Tick applies the time that has passed on the wall clock to idle inputs, and warns of what has waited for long.
func (u Update) Tick() {
	s := u.s
	s.wall.warnOfWaiting()
	s.warnOfPausedInput(&s.cfg, s.clock)
	for _, st := range s.stages {
		if st.renewal.InProgress() {
			st.applyRenewal(s.clock)
		}
	}
	u.AdvanceWhileIdle()
	u.followEarlierStages()
}

// NeedsTicks reports whether the wall clock alone may make something due by untilMs, or move a watermark.
func (s *Scheduler) NeedsTicks(untilMs int64) bool {
	canBeIdle := slices.ContainsFunc(s.inputs, func(in *input) bool { return in.idleTimeout > 0 })
	return canBeIdle || s.idleClock.isEnabled || s.PendingCalls() > 0 || s.HasWallTimerBy(untilMs)
}

// DecideEnd lets the operators fire, after the watermarks have been set at which the task continues.
func (u Update) DecideEnd() {
	if u.s.InStep() {
		u.s.state = firing
	} else {
		u.s.state = reading
	}
	u.s.updateFired()
}
