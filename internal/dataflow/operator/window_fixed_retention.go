package operator

import (
	"math"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// retention is the common part of the operators that retain window results after the windows close. Retained rows
// expire without emitting anything.
type retention[K, A any] struct {
	base[K, A, A]
	closing
	reportedDeadline int64 // earliest deadline reported to the task
	ended            bool  // a bounded run has ended; its infinite watermark must not expire rows
}

func newRetention[K, A any](s Spec[K, A, A], store closingStore) retention[K, A] {
	return retention[K, A]{base: base[K, A, A]{Spec: s}, closing: closing{store}, reportedDeadline: store.Deadline()}
}

// Deadline implements flow.Stateful.
func (op *retention[K, A]) Deadline() int64 {
	if op.ended {
		return math.MaxInt64
	}
	return op.closing.Deadline()
}

// NextResult implements flow.Stateful.
func (op *retention[K, A]) NextResult() int64 { return math.MaxInt64 }

// lowerDeadline reports a row's expiry time to the task if it is the earliest.
func (op *retention[K, A]) lowerDeadline(c *flow.Context, at int64) {
	if at < op.reportedDeadline {
		op.reportedDeadline = at
		c.Env.LowerDeadline(int(op.Spec.Node), at)
	}
}

func (op *retention[K, A]) put(r *store.Row[A], e Entry[A]) {
	r.Value, r.Time, r.Headers = e.Value, e.Time, e.Headers
}

// ownHeaders detaches a row's headers from the fetch buffer before the row is flushed.
func (op *retention[K, A]) ownHeaders(r *store.Row[A]) error {
	r.Headers = op.intern(r.Headers)
	return nil
}

// forward passes a change downstream. The row must already be updated.
func (op *retention[K, A]) forward(c *flow.Context, k K, key []byte, ch Change[A]) {
	if op.Changes != nil && c.Err == nil {
		emitChange(c, op.Changes, k, key, ch)
	}
}

// ignoreRow is an expiry callback that emits nothing.
func ignoreRow[A any](*store.Row[A]) error { return nil }

// retainedWindows retains the results of tumbling or hopping windows.
type retainedWindows[K, A any] struct {
	retention[K, A]
	store *store.Window[A]
	fixed windowdef.Fixed
}

// KeepFixed creates a task's operator that retains window results until the grace period of w ends. Its input is the
// changes of an aggregation with a shorter grace period.
func KeepFixed[K, A any](t *flow.Env, s Spec[K, A, A], w windowdef.Fixed) (flow.Push[K, Change[A]], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	store, err := store.OpenWindow(part, log, s.Value, w, progress)
	if err != nil {
		return nil, err
	}
	op := &retainedWindows[K, A]{retention: newRetention(s, store), store: store, fixed: w}
	t.StoreMarks(op.Node(), fixedMarks(store, w))
	t.Provide(op.Node(), fixedView(store, w, op.expiryWatermark))
	t.Register(op)
	return op.push, nil
}

func (op *retainedWindows[K, A]) push(c *flow.Context, k K, ch Change[A]) {
	key, ok := op.requireKey(c, k)
	if !ok {
		return
	}
	r, existed, err := op.store.Upsert(c.Window.StartMs(), key)
	if err != nil {
		c.Fail(err)
		return
	}
	if existed && flow.HasMarks(r.Headers) {
		ch.Old.Headers = r.Headers
	}
	op.put(r, ch.New)
	op.store.Touch(r)
	op.lowerDeadline(c, op.fixed.ClosesAt(r.Start))
	op.forward(c, k, key, ch)
}

// Fire implements flow.Stateful. It deletes rows whose retention has ended.
func (op *retainedWindows[K, A]) Fire(_ *flow.Context, watermark int64, _ int) (bool, error) {
	if op.ended = watermark == math.MaxInt64; op.ended {
		return false, nil
	}
	err := op.store.Discard(watermark, ignoreRow[A])
	op.reportedDeadline = op.store.Deadline()
	return false, err
}

// Flush implements flow.Stateful.
func (op *retainedWindows[K, A]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, op.ownHeaders)
}

// Resume implements flow.Stateful.
func (op *retainedWindows[K, A]) Resume() int64 { return op.resumeAt(op.fixed.ClosesAt) }

// Each implements flow.Stateful.
func (op *retainedWindows[K, A]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.each(op.store.All, f, func(r *store.Row[A]) window.Span { return window.Millis(r.Start, op.fixed.EndOf(r.Start)) })
}
