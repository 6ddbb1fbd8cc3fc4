package task

import (
	"cmp"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// CloseStep is how many results a closing emits before the worker may commit,
// unless Config says otherwise.
const CloseStep = 10_000

// Add queues records of an input. end is the partition's end as the fetch
// reported it.
func (t *Task) Add(topic string, recs []*kgo.Record, end int64) {
	if in := t.Input(topic); in != nil {
		in.add(recs, end)
		in.got = in.got || len(recs) > 0
	}
}

// Queued is the number of records waiting.
func (t *Task) Queued() (n int) {
	for _, in := range t.inputs {
		n += in.Queued()
	}
	return n
}

// Step does some work: it processes up to limit records, fewer if it is to pause,
// or closes up to about CloseStep results, and reports whether more can be done now. An error ends
// the task; nothing it did since the last commit may be committed.
func (t *Task) Step(limit int) (more bool, err error) {
	defer t.caught(&err)
	for ; limit > 0; limit-- {
		if t.due() {
			return true, t.fire()
		}
		i := t.pick()
		if i < 0 {
			return false, nil
		}
		t.process(i)
		if t.ctx.Err != nil {
			return false, t.ctx.Err
		}
		if t.cfg.Pause.Load() {
			break
		}
	}
	return t.due() || t.pick() >= 0, nil
}

// endSpan ends the span of the record that was read, if it has one.
func (t *Task) endSpan() {
	if t.ctx.Span != nil {
		t.ctx.Span.End()
		t.ctx.Span = nil
	}
}

// caught turns a panic of a user function, for which no policy was there, into
// an error that names the operator and the record.
func (t *Task) caught(err *error) {
	if p := recover(); p != nil {
		*err = &flow.RecordError{Operator: t.flow.Names[t.ctx.Operator], Where: t.ctx.Where(), Err: flow.Recovered(p)}
	}
}

// Ready reports whether Step would do something.
func (t *Task) Ready() bool { return t.due() || t.pick() >= 0 }

// Firing reports whether a closing was interrupted.
func (t *Task) Firing() bool { return t.firing }

// pick chooses the input whose next record has the earliest event time. With several inputs
// it waits for one that is empty but not at its end.
func (t *Task) pick() int {
	if t.rests() {
		return -1
	}
	if len(t.inputs) == 1 {
		if t.inputs[0].Queued() > 0 {
			return 0
		}
		return -1
	}
	best, ts := -1, int64(0)
	for i, in := range t.inputs {
		if in.Queued() == 0 {
			if in.waits() {
				return -1
			}
			continue
		}
		if ms := in.time(); best < 0 || ms < ts {
			best, ts = i, ms
		}
	}
	return best
}

// process takes one record through the operators.
func (t *Task) process(i int) {
	in := t.inputs[i]
	r := in.pop()
	switch {
	case in.last >= 0 && r.Offset >= in.last: // beyond the end of a bounded run
		in.next = in.last
	case r.Attrs.IsControl(): // the end of somebody's transaction
	case in.Internal && isControl(r):
		if err := in.hear(r, t.cfg.Upstream(in.Topic)); err != nil {
			t.ctx.Fail(err)
			return
		}
		t.setIdle(i, in.up.Idle())
	default:
		if err := t.settle(in); err != nil {
			t.ctx.Fail(err)
			return
		}
		in.read, in.newest = in.read+1, r.Timestamp
		if in.own != nil {
			t.ctx.Carried = in.own.Watermark()
		}
		t.ctx.Span = t.cfg.Trace.Process(r)
		ms, moves := in.source.Read(&t.ctx, r)
		t.endSpan()
		if t.ctx.Err != nil && !moves && t.putBack(in, r) {
			return
		}
		if t.trouble != nil {
			t.over()
		}
		if moves && in.own != nil {
			in.own.Observe(ms)
			if ms > in.future.checked {
				t.checkFuture(in, r.Offset, ms)
			}
		}
		if in.strategy.IdleMs() > 0 && in.idle.Idle() {
			in.idle.Observe(t.cfg.Now(), in.next, true, false)
			t.setIdle(i, false)
		}
	}
	if !in.done {
		t.setWatermark(i, in.Watermark())
	}
	t.ended(i, in)
	t.advanced()
	if t.ctx.Err == nil { // a failure may still be told of the record
		t.ctx.Source, t.ctx.RawKey, t.ctx.Headers = nil, nil, nil // each would hold on to the whole fetch that it came in
		r.Recycle()
	}
}

// advanced notes that the watermark may have moved: where nothing is due, all
// that was due has been closed.
func (t *Task) advanced() {
	if len(t.early) > 0 && !t.advanceEarlyStages() {
		return
	}
	if w := t.merge.Watermark(); !t.firing && (w < t.deadline || t.deadline == math.MaxInt64) {
		t.wait(w)
		t.fired, t.ctx.Fired = w, w
	}
}

// due reports whether something is to be closed.
func (t *Task) due() bool {
	return t.firing || t.reachedDeadline() || t.earlyStageDue() || t.wall <= t.clock && t.wallDue()
}

// fire closes what is due, upstream first, so that what a closing emits can
// still go into windows downstream.
func (t *Task) fire() error {
	w := t.merge.Watermark()
	if !t.firing {
		if err := t.settleDue(w); err != nil {
			return fmt.Errorf("task %v: %w", t.ID, err)
		}
	}
	t.firing = true
	for _, o := range t.ops {
		at, due := o.closingAt(o.stage.merge.Watermark())
		if !due {
			continue
		}
		for _, up := range o.first {
			if err := up.Flush(&t.ctx, t.interval, up.watermark()); err != nil {
				return fmt.Errorf("task %v: %w", t.ID, err)
			}
		}
		t.acted = true
		if more, err := t.outcome(o.Fire(&t.ctx, at, t.closeStep())); more || err != nil {
			return err
		}
		o.resumed.Closed, o.resumed.target = max(o.resumed.Closed, o.resumed.target), math.MinInt64
	}
	t.firing = false
	t.findDeadline()
	t.advanced()
	if t.wallDue() {
		return t.fireWall()
	}
	return nil
}

// closeStep is how many results are emitted before a commit may follow.
func (t *Task) closeStep() int { return cmp.Or(t.cfg.CloseStep, CloseStep) }

// fireWall rings the timers that are due by the clock. What was rung is gone from
// the state: if there are more, they are due still.
func (t *Task) fireWall() error {
	if err := t.endCatchUp(); err != nil {
		return err
	}
	now := t.wallClock()
	for _, o := range t.ops {
		clocked, ok := o.Stateful.(flow.Clocked)
		if !ok || clocked.WallDeadline() > now {
			continue
		}
		t.acted = true
		if more, err := t.outcome(clocked.FireWall(&t.ctx, now, t.closeStep())); more || err != nil {
			return err
		}
	}
	t.findDeadline()
	return nil
}

// outcome says where an error of a closing was.
func (t *Task) outcome(more bool, err error) (bool, error) {
	if err != nil {
		return false, fmt.Errorf("task %v: %w", t.ID, err)
	}
	return more, t.ctx.Err
}

func dueAt(deadline, watermark int64) bool { return deadline <= watermark && deadline != math.MaxInt64 }

// findDeadline looks for the watermark at which something is due next.
func (t *Task) findDeadline() {
	t.clearDeadlines()
	t.wall = math.MaxInt64
	for _, o := range t.ops {
		o.stage.deadline = min(o.stage.deadline, ahead(o.Deadline(), o.hold))
		if clocked, ok := o.Stateful.(flow.Clocked); ok {
			t.wall = min(t.wall, clocked.WallDeadline())
		}
	}
}
