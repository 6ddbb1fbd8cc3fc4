package operator

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// keeping is what is alike in the operators that keep the rows of windows for
// longer than the windows are open. Their stores close later, and tell nobody.
type keeping[K, A any] struct {
	base[K, A, A]
	closing
	nearest int64 // the earliest deadline that the task knows of
	ended   bool  // a bounded run has: its end is no time at which rows go
}

func newKeeping[K, A any](s Spec[K, A, A], store closingStore) keeping[K, A] {
	return keeping[K, A]{base: base[K, A, A]{Spec: s}, closing: closing{store}, nearest: store.Deadline()}
}

// Deadline implements flow.Stateful.
func (op *keeping[K, A]) Deadline() int64 {
	if op.ended {
		return math.MaxInt64
	}
	return op.closing.Deadline()
}

// due notes when a row that has changed will go.
func (op *keeping[K, A]) due(c *flow.Context, at int64) {
	if at < op.nearest {
		op.nearest = at
		c.Task.Lower(int(op.Spec.Node), at)
	}
}

// put makes a row what a change says.
func (op *keeping[K, A]) put(r *state.Row[A], e Entry[A]) {
	r.Value, r.Time, r.Headers = e.Value, e.Time, e.Headers
}

// own lets a row that is about to be written have headers of its own.
func (op *keeping[K, A]) ownHeaders(r *state.Row[A]) error {
	r.Headers = op.own(r.Headers)
	return nil
}

// pass hands a change on once the row is what it says.
func (op *keeping[K, A]) pass(c *flow.Context, k K, ch Change[A]) {
	if op.Changes != nil && c.Err == nil {
		op.Changes(c, k, ch)
	}
}

// silently is for rows that go without a word.
func silently[A any](*state.Row[A]) error { return nil }

// keptFixed keeps the rows of fixed windows.
type keptFixed[K, A any] struct {
	keeping[K, A]
	store *state.Window[A]
	fixed window.Fixed
}

// KeepFixed makes the operator that keeps rows until windows with the grace of w
// close. Its input are the changes of windows that close before.
func KeepFixed[K, A any](t *flow.Task, s Spec[K, A, A], w window.Fixed) (flow.Push[K, Change[A]], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	store, err := state.OpenWindow(part, log, s.Value, w, progress)
	if err != nil {
		return nil, err
	}
	op := &keptFixed[K, A]{keeping: newKeeping(s, store), store: store, fixed: w}
	t.Provide(op.Node(), fixedView(store, w, op.now))
	t.Register(op)
	return op.push, nil
}

func (op *keptFixed[K, A]) push(c *flow.Context, k K, ch Change[A]) {
	key, ok := op.keyed(c, k)
	if !ok {
		return
	}
	r, _, err := op.store.Upsert(c.Window.StartMs(), key)
	if err != nil {
		c.Fail(err)
		return
	}
	op.put(r, ch.New)
	op.store.Touch(r)
	op.due(c, op.fixed.ClosesAt(r.Start))
	op.pass(c, k, ch)
}

// Fire implements flow.Stateful: it forgets rows.
func (op *keptFixed[K, A]) Fire(_ *flow.Context, watermark int64, _ int) (bool, error) {
	if op.ended = watermark == math.MaxInt64; op.ended {
		return false, nil
	}
	err := op.store.Discard(watermark, silently[A])
	op.nearest = op.store.Deadline()
	return false, err
}

// Flush implements flow.Stateful.
func (op *keptFixed[K, A]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, op.ownHeaders)
}

// Resume implements flow.Stateful.
func (op *keptFixed[K, A]) Resume() int64 { return op.resumeAt(op.fixed.ClosesAt) }

// Each implements flow.Stateful.
func (op *keptFixed[K, A]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.each(op.store.All, f, func(r *state.Row[A]) window.Span { return window.Millis(r.Start, op.fixed.EndOf(r.Start)) })
}
