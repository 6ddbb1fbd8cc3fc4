package task

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/watermark"
)

// Add queues fetched records for an input. end is the partition's end offset from the fetch response.
func (t *Task) Add(topic string, recs []*kgo.Record, end int64) {
	if i := t.indexOf(topic); i >= 0 {
		t.inputs[i].add(recs, end)
		t.updateIdle(i)
	}
}

// Queued returns the number of fetched records that await processing, apart from those in lanes.
func (t *Task) Queued() (n int) {
	for _, in := range t.inputs {
		n += in.Queued()
	}
	return n
}

// Step processes up to limit records, stopping early if Config.Pause is set, or emits up to about CloseStep window or
// timer results. It reports whether more work is ready. After an error, the task's uncommitted work must be discarded.
func (t *Task) Step(limit int) (more bool, err error) {
	defer t.recoverPanic(&err)
	if t.meter != nil {
		defer t.meter.addBusy(time.Now())
	}
	if t.uninitialized != nil {
		if err := t.pushInitialRecords(); err != nil {
			return false, err
		}
	}
	if len(t.order.laned) > 0 || t.endUndecided {
		t.followLanes()
		t.updateFired()
	}
	if t.callsReady() && !t.eventTimeDue() { // wall-clock timers may be due without a break
		if err := t.stepCalls(); err != nil {
			return false, err
		}
	}
	var h head
	for ; limit > 0; limit-- {
		if slices.ContainsFunc(t.chainedUpdates, (*op).hasUnflushed) {
			if err := t.flushEarly(t.chainedUpdates); err != nil {
				return false, err
			}
		}
		if t.Due() {
			return true, t.fire()
		}
		if !t.chooseInput(&h) {
			break
		}
		t.process(&h)
		if t.ctx.Err != nil {
			return false, t.ctx.Err
		}
		if t.cfg.Pause.Load() {
			break
		}
	}
	return t.hasWork(), nil
}

func (t *Task) hasWork() bool {
	return t.Due() || t.hasInput() || t.callsReady() || t.hasEndToPass() || t.uninitialized != nil
}

func (t *Task) hasInput() bool { return t.chooseInput(&head{}) }

// chooseInput sets h to the next step on an input. It returns false if the order allows none, the task is backing off, or too many calls
// are pending.
func (t *Task) chooseInput(h *head) bool {
	return !t.inBackoff() && !t.callsFull() && t.order.next(h) && !t.order.isRestricted(h)
}

// endSpan ends the span of the record that was read, if it has one.
func (t *Task) endSpan() {
	if t.ctx.Span != nil {
		t.ctx.Span.End()
		t.ctx.Span = nil
	}
}

// recoverPanic converts a user function's panic that no error policy handled into an error naming the operator and the
// record.
func (t *Task) recoverPanic(err *error) {
	if p := recover(); p != nil {
		*err = &flow.RecordError{Operator: t.flow.Names[t.ctx.Operator], Where: t.ctx.Where(), Err: flow.Recovered(p)}
	}
}

// Ready reports whether Step has work to do.
func (t *Task) Ready() bool { return !t.suspended && t.hasWork() }

// Firing reports whether the task is partway through firing due windows and timers.
func (t *Task) Firing() bool { return t.firing && !t.endUndecided }

// process takes the step that inputOrder has chosen.
func (t *Task) process(h *head) {
	var err error
	switch h.state {
	case repartition.InLog:
		err = t.processQueued(h)
	case repartition.InLane:
		err = t.processFromLane(h)
	default:
		err = h.in.fillLanes()
	}
	if err != nil {
		t.ctx.Fail(err)
	}
	if t.ctx.Err != nil {
		return
	}
	t.followInput(h.in)
}

// processQueued processes the first record in an input's queue.
func (t *Task) processQueued(h *head) error {
	in := h.in
	if in.Internal && in.lanes == nil && in.needsLanes(in.peek()) {
		t.order.openLanes(in, repartition.Start)
		return nil
	}
	r := in.pop()
	switch {
	case in.limit.endsBefore(r.Offset):
		in.next = in.limit.Offset
	case r.Attrs.IsControl(): // transaction marker
	case in.Internal && flow.IsWatermarkRecord(r.Headers):
		if err := in.writers.Apply(r); err != nil {
			return err
		}
	case !t.readInOrder(h, r):
		in.unpop(r)
		return nil
	case in.lanes != nil:
		in.lanes.Pass()
	}
	r.Recycle()
	return nil
}

func (t *Task) processFromLane(h *head) error {
	r, err := h.in.lanes.Peek(h.Writer)
	if err != nil || !t.readInOrder(h, r) {
		return err
	}
	h.in.fromLanes++
	return h.in.lanes.Pop(h.Writer)
}

// followInput updates the task's event time after an input has moved.
func (t *Task) followInput(in *Input) {
	if !in.done && in.lanes == nil {
		t.setWatermark(in.index, in.Watermark())
	}
	t.followLanes()
	if in.next >= in.end {
		t.updateIdle(in.index)
	}
	t.checkEndOfInput(in)
	t.updateFired()
}

// readInOrder processes a data record at its order time. It returns false if that has failed, or must be retried.
func (t *Task) readInOrder(h *head, r *kgo.Record) bool {
	t.ctx.Order = max(t.ctx.Order, h.orderTime())
	if !t.read(h.in, r) || t.ctx.Err != nil { // after a failure, error reporting still needs the record
		return false
	}
	if t.order.isTracked {
		t.order.processed(h, r.Value == nil, t.ctx.Order)
	}
	t.ctx.Source, t.ctx.RawKey, t.ctx.Headers = nil, nil, nil // each would pin the whole fetch buffer
	return true
}

// read passes a data record to its source. It returns false if the record remains to be processed.
func (t *Task) read(in *Input, r *kgo.Record) bool {
	if err := t.drainBeforeRecord(in); err != nil {
		t.ctx.Fail(err)
		return false
	}
	in.read, in.newest = in.read+1, r.Timestamp
	if in.own != nil {
		t.ctx.Carried = in.own.Watermark()
	}
	t.ctx.Span = t.cfg.Trace.Process(r)
	var ms int64
	var accepted bool
	if flow.IsRedriven(r) {
		ms, accepted = t.ctx.Redrive(in.source, int32(in.node), r)
	} else {
		ms, accepted = in.source.Read(&t.ctx, r)
	}
	t.endSpan()
	if t.ctx.Err != nil && !accepted && t.retryIfTransient(in) {
		return false
	}
	if t.retry != nil {
		t.clearRetry()
	}
	if !accepted || in.own == nil || ms == watermark.None {
		return true
	}
	in.own.Observe(ms)
	if ms > in.movedBy.Time {
		if in.movedBy = (Mover{r.Offset, ms}); ms > in.future.checked {
			t.checkFuture(in, r.Offset, ms)
		}
	}
	if in.received = true; in.idle.Idle() {
		in.idle.Observe(t.cfg.Now(), in.next, true, false)
	}
	return true
}
