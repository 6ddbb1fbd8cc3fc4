package operator

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// Backoff range for transient errors once the retries of the error policy are used up, and the minimum time between warnings.
const (
	minTransientBackoff = 100 * time.Millisecond
	maxTransientBackoff = 30 * time.Second
	failureLogInterval  = 30 * time.Second
)

// Ready implements flow.Durable.
func (op *durable) Ready() bool {
	return op.set.completed.any.Load() || len(op.returned) > 0 ||
		op.mayStart() && (len(op.runnable) > 0 || len(op.byDue) > 0 && op.byDue.lowest() <= op.task.Now())
}

// mayStart reports whether the limits allow another call. One always may run, so that calls that hang in other tasks do not stop this one.
func (op *durable) mayStart() bool {
	return op.set.running < op.calls && (op.memory.held == 0 || !op.memory.isFull())
}

// NextRetry implements flow.Durable.
func (op *durable) NextRetry() int64 { return op.byDue.lowest() }

// Step implements flow.Durable.
func (op *durable) Step(c *flow.Context, limit int) (changed bool, err error) {
	for _, a := range op.set.completed.take(limit) {
		op.set.running--
		if a.returned = true; a.pending != nil && a.pending.first {
			op.returned = append(op.returned, a)
		}
	}
	for ; limit > 0 && len(op.returned) > 0; limit-- {
		a := op.returned[0]
		op.returned[0], op.returned = nil, op.returned[1:]
		if changed = true; a.err != nil && op.life.Err() != nil { // the task's next owner repeats the call
			return false, op.life.Err()
		}
		if err := op.settle(c, a); err != nil || c.Err != nil {
			return false, err
		}
	}
	for now := op.task.Now(); op.byDue.lowest() <= now; {
		slot := op.byDue[0]
		op.byDue.remove(slot)
		op.runnable = append(op.runnable, slot.record)
	}
	for c.Operator = op.node; op.mayStart() && len(op.runnable) > 0; {
		p := op.runnable[0]
		op.runnable[0], op.runnable = nil, op.runnable[1:]
		if err := op.start(p); err != nil {
			return false, err
		}
	}
	return changed, nil
}

var errRowMissing = errors.New("the row is missing; report this as a bug in Weir")

// start reads a record from the store and launches its call.
func (op *durable) start(p *pendingRecord) error {
	r, err := op.store.Get(flow.View(p.rowKey))
	if err != nil {
		return err
	}
	if r == nil {
		return op.corrupt(p.rowKey, errRowMissing)
	}
	a := &attempt{pending: p, value: r.Value}
	if a.record, err = decodeStoredRecord(r); err != nil {
		return op.corrupt(p.rowKey, err)
	}
	a.context, a.record.retries = a.record.context(nil, p, r.Time), p.retries
	a.context.Due = op.dueOf(&a.record, r.Time)
	set, life := op.set, op.life
	set.latest[p.rowKey] = a
	set.running++
	a.err = op.decode(a)
	op.memory.holdInput(&a.claim, a.claim.input+int64(flow.RecordSize(nil, r.Value, r.Headers)))
	op.memory.reserveResult(&a.claim)
	if a.err != nil || p.deleted {
		a.undecodable = a.err != nil
		set.completed.add(a)
		return nil
	}
	op.task.Launch(func() { set.run(life, a) })
	return nil
}

// decode prepares the call of an attempt. A serde may encode a key or value that it then fails to decode. That is a failure of the
// record, not of the store, and is handled like that of a source record: only a transient error is retried.
func (op *durable) decode(a *attempt) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = flow.Recovered(p)
		}
		if err == nil {
			return
		}
		if err = fmt.Errorf("cannot decode the stored record: %w", err); op.policy.Action == flow.Stop && !flow.IsTransient(err) {
			err = fmt.Errorf("%w"+remedy.List(
				"make the serde decode all that it encodes",
				"handle such records with OnError(stream.Skip()) or DeadLetter",
			), err)
		}
	}()
	return op.bind(a)
}

// settle emits the result of an attempt, schedules a retry, or applies the error policy.
func (op *durable) settle(c *flow.Context, a *attempt) error {
	p, record := a.pending, a.context
	p.adopted, record.Env = nil, op.task
	if a.err != nil {
		if wait, ok := op.backoff(a, record.JitterSeed()); ok {
			return op.retryAfter(a, wait)
		}
	}
	saved := *c
	*c = record
	c.Fired, c.Order, c.Bounded, c.Operator = min(saved.Fired, p.limit.value), saved.Order, saved.Bounded, op.node
	switch {
	case a.err == nil:
		op.memory.holdResult(&a.claim, sizeAt(a.result))
		op.emit(c, a)
	case a.undecodable:
		c.Reject(op.policy, op.node, flow.Undecodable, a.err, p.retries.attempts)
	default:
		op.reject(c, a)
	}
	saved.Err = c.Err
	*c = saved
	return op.finish(a)
}

// reject applies the error policy to a failed call. It decodes the input again, because the call may have changed its copy.
func (op *durable) reject(c *flow.Context, a *attempt) {
	if k, v, err := op.inspect(c.RawKey, a.value, c.Deleted); err == nil {
		c.RejectInput(op.policy, op.node, k, v, a.record.idempotencyKey, a.err, a.pending.retries.attempts)
		return
	}
	c.Reject(op.policy, op.node, flow.Failed, a.err, a.pending.retries.attempts)
}

// backoff counts a failed attempt, and returns the wait before the next one unless there is none. Transient errors do not
// use up retries, so that the first real failure after an outage is still retried.
func (op *durable) backoff(a *attempt, seed uint64) (time.Duration, bool) {
	r := &a.pending.retries
	r.attempts++
	switch transient := flow.IsTransient(a.err); {
	case transient && r.attempts <= op.policy.Retry:
		return op.policy.Delay(r.attempts, seed), true
	case transient:
		wait := sleep.Doubled(minTransientBackoff, r.attempts-op.policy.Retry-1, maxTransientBackoff)
		return flow.Jitter(wait, seed, r.attempts), true
	}
	r.failures++
	return op.policy.Delay(r.failures, seed), r.failures <= op.policy.Retry && !flow.IsPermanent(a.err) && !a.undecodable
}

// retryAfter stores the time of the next attempt, so that a restart neither shortens the wait nor resets the count.
func (op *durable) retryAfter(a *attempt, wait time.Duration) error {
	p, now := a.pending, op.task.Now()
	if a.due == 0 { // otherwise the wait began before an abort
		a.due = now + wait.Milliseconds()
	}
	p.retries.due = a.due
	stored := a.record
	stored.retries = p.retries
	op.settled.items = append(op.settled.items, a)
	op.schedule(p)
	if now >= op.logAt {
		op.logAt = now + failureLogInterval.Milliseconds()
		op.task.Log.Warn("a MapDurable call failed; retrying after a backoff; the record stays stored meanwhile; if the failures "+
			"continue, check the called service", "operator", op.name(), "record", a.context.Where(),
			"attempts", p.retries.attempts, "backoff", wait.Round(time.Millisecond), "pending", op.Pending(), "error", redact.Data(a.err))
	}
	return op.put(p, a.context.Time, stored.encode(), a.value)
}
