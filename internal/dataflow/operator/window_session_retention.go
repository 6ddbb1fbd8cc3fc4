package operator

import (
	"math"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// retainedSessions retains session results after the sessions have closed.
type retainedSessions[K, A any] struct {
	retention[K, A]
	store  *store.Session[A]
	window windowdef.Session
}

// KeepSessions creates a task's operator that retains session results after they close; see KeepFixed.
func KeepSessions[K, A any](t *flow.Env, s Spec[K, A, A], w windowdef.Session) (flow.Push[K, Change[A]], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	store, err := store.OpenSession(part, log, s.Value, w, progress)
	if err != nil {
		return nil, err
	}
	op := &retainedSessions[K, A]{retention: newRetention(s, store), store: store, window: w}
	t.StoreMarks(op.Node(), sessionMarks(store))
	t.Provide(op.Node(), sessionView(store, w, op.expiryWatermark))
	t.Register(op)
	return op.push, nil
}

func (op *retainedSessions[K, A]) push(c *flow.Context, k K, ch Change[A]) {
	key, ok := op.requireKey(c, k)
	if !ok {
		return
	}
	of, err := op.store.Of(key)
	if err != nil {
		c.Fail(err)
		return
	}
	first, last := c.Window.StartMs(), c.Window.EndMs()-1
	r := rowOf(of, first, last)
	if r != nil && flow.HasMarks(r.Headers) {
		ch.Old.Headers = r.Headers
	}
	switch {
	case !ch.New.Present:
		if r != nil { // nil if the session predates this store
			op.store.Remove(of, r)
		}
	case r == nil:
		r = op.store.Insert(of, first, last)
		fallthrough
	default:
		op.put(r, ch.New)
		op.store.Touch(r)
		op.lowerDeadline(c, op.window.ClosesAt(last))
	}
	op.forward(c, k, key, ch)
}

// rowOf returns the row of the session [first, last], or nil.
func rowOf[A any](of *store.Sessions[A], first, last int64) *store.Row[A] {
	for _, r := range of.Rows {
		if r.Start == first && r.Last == last {
			return r
		}
	}
	return nil
}

// Fire implements flow.Stateful. It deletes rows whose retention has ended.
func (op *retainedSessions[K, A]) Fire(_ *flow.Context, watermark int64, limit int) (bool, error) {
	if op.ended = watermark == math.MaxInt64; op.ended {
		return false, nil
	}
	more, err := op.store.Close(watermark, limit, ignoreRow[A])
	op.reportedDeadline = op.store.Deadline()
	return more, err
}

// Flush implements flow.Stateful.
func (op *retainedSessions[K, A]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, op.ownHeaders)
}

// Resume implements flow.Stateful.
func (op *retainedSessions[K, A]) Resume() int64 { return op.resumeAt(op.window.ClosesAt) }

// Each implements flow.Stateful.
func (op *retainedSessions[K, A]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.each(op.store.All, f, func(r *store.Row[A]) window.Span { return window.Millis(r.Start, r.Last+1) })
}
