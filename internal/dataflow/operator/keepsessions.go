package operator

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// keptSessions keeps the rows of sessions for longer than the sessions are open.
type keptSessions[K, A any] struct {
	keeping[K, A]
	store  *state.Session[A]
	window window.Session
}

// KeepSessions is KeepFixed for sessions.
func KeepSessions[K, A any](t *flow.Task, s Spec[K, A, A], w window.Session) (flow.Push[K, Change[A]], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	store, err := state.OpenSession(part, log, s.Value, w, progress)
	if err != nil {
		return nil, err
	}
	op := &keptSessions[K, A]{keeping: newKeeping(s, store), store: store, window: w}
	t.Provide(op.Node(), sessionView(store, w, op.now))
	t.Register(op)
	return op.push, nil
}

func (op *keptSessions[K, A]) push(c *flow.Context, k K, ch Change[A]) {
	key, ok := op.keyed(c, k)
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
	switch {
	case !ch.New.Present:
		if r != nil { // else the store is younger than the session
			op.store.Remove(of, r)
		}
	case r == nil:
		r = op.store.Insert(of, first, last)
		fallthrough
	default:
		op.put(r, ch.New)
		op.store.Touch(r)
		op.due(c, op.window.ClosesAt(last))
	}
	op.pass(c, k, ch)
}

// rowOf is the row of the session [first, last], nil if there is none.
func rowOf[A any](of *state.Sessions[A], first, last int64) *state.Row[A] {
	for _, r := range of.Rows {
		if r.Start == first && r.Last == last {
			return r
		}
	}
	return nil
}

// Fire implements flow.Stateful: it forgets rows.
func (op *keptSessions[K, A]) Fire(_ *flow.Context, watermark int64, limit int) (bool, error) {
	if op.ended = watermark == math.MaxInt64; op.ended {
		return false, nil
	}
	more, err := op.store.Close(watermark, limit, silently[A])
	op.nearest = op.store.Deadline()
	return more, err
}

// Flush implements flow.Stateful.
func (op *keptSessions[K, A]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, op.ownHeaders)
}

// Resume implements flow.Stateful.
func (op *keptSessions[K, A]) Resume() int64 { return op.resumeAt(op.window.ClosesAt) }

// Each implements flow.Stateful.
func (op *keptSessions[K, A]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.each(op.store.All, f, func(r *state.Row[A]) window.Span { return window.Millis(r.Start, r.Last+1) })
}
