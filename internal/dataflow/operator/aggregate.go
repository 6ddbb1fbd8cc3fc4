package operator

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// aggregate folds the values of every key: Count, Reduce and Aggregate without
// windows.
type aggregate[K, V, A any] struct {
	base[K, V, A]
	expiring[A]
}

// Aggregate makes the operator for one task.
func Aggregate[K, V, A any](t *flow.Task, s Spec[K, V, A]) (flow.Push[K, V], error) {
	store, err := openKeyValue(t, s)
	if err != nil {
		return nil, err
	}
	op := &aggregate[K, V, A]{base[K, V, A]{Spec: s}, newExpiring(store, s.Node)}
	op.provide(t)
	op.protect()
	t.Register(op)
	return op.push, nil
}

// openKeyValue opens the store of an operator.
func openKeyValue[K, V, A any](t *flow.Task, s Spec[K, V, A]) (*state.KeyValue[A], error) {
	part, log, _, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	return state.OpenKeyValue(part, log, s.Value)
}

// provide lets others look into the table, and hear of rows that expire.
func (op *aggregate[K, V, A]) provide(t *flow.Task) {
	t.Provide(op.Node(), viewsOf[K](&op.expiring, op.now))
	if op.Changes != nil {
		op.expired = func(c *flow.Context, r *state.Row[A], old Entry[A]) error { return op.leave(c, r, old) }
	}
	if op.Updates != nil {
		op.store.TellChanges()
	}
}

// leave reports that a row has expired.
func (op *aggregate[K, V, A]) leave(c *flow.Context, r *state.Row[A], old Entry[A]) error {
	gone := func(c *flow.Context, k K, _ A) { report(c, op.Changes, k, c.RawKey, Change[A]{Old: old}) }
	return op.emit(c, gone, r.Key(), r, r.Time, r.Time, window.Span{}, false)
}

// before is what a row is before it changes, for those who hear of changes.
func (op *aggregate[K, V, A]) before(r *state.Row[A], existed bool) (old Entry[A]) {
	if !existed || op.Changes == nil {
		return old
	}
	return entryOf(r)
}

// live reports whether a row is still there for the record at hand.
func (op *aggregate[K, V, A]) live(c *flow.Context, r *state.Row[A], existed bool) bool {
	return existed && !op.store.IsExpired(r, op.now(c))
}

func (op *aggregate[K, V, A]) push(c *flow.Context, k K, v V) {
	key, ok := op.valued(c, k)
	if !ok {
		return
	}
	r, existed, err := op.store.Upsert(key)
	if err != nil {
		c.Fail(err)
		return
	}
	live, was, old := op.live(c, r, existed), r.Value, op.before(r, existed)
	if !live {
		var zero A
		r.Value = zero
	}
	if !op.add(c, r, v, live) {
		if !live {
			r.Value = was
		}
		if !existed {
			op.store.Undo(r)
		}
		return
	}
	op.latest(r, c, live)
	op.touch(c, r)
	if op.Changes != nil {
		report(c, op.Changes, k, key, Change[A]{old, entryOf(r)})
	}
}

// Flush implements flow.Stateful.
func (op *aggregate[K, V, A]) Flush(c *flow.Context, commit, watermark int64) error {
	op.guard.Reset()
	return op.store.Flush(commit, func(r *state.Row[A]) error { return op.update(c, r, watermark) })
}

func (op *base[K, V, A]) update(c *flow.Context, r *state.Row[A], watermark int64) error {
	r.Headers = op.own(r.Headers)
	if op.Updates == nil {
		return nil
	}
	return op.emit(c, op.Updates, r.Key(), r, r.Time, min(watermark, r.Time), window.Span{}, r.Deleted)
}

// Each implements flow.Stateful.
func (op *aggregate[K, V, A]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.each(op.store.All, f, func(r *state.Row[A]) window.Span { return window.Span{} })
}
