package operator

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// aggregate implements Count, Reduce and Aggregate without windows.
type aggregate[K, V, A any] struct {
	base[K, V, A]
	expiring[A]
}

// Aggregate creates a task's operator for a non-windowed aggregation.
func Aggregate[K, V, A any](t *flow.Env, s Spec[K, V, A]) (flow.Push[K, V], error) {
	store, err := openKeyValue(t, s)
	if err != nil {
		return nil, err
	}
	op := &aggregate[K, V, A]{base[K, V, A]{Spec: s}, newExpiring(store, s.Node)}
	op.provide(t)
	op.initGuard()
	t.Register(op)
	push := op.push
	op.acceptPartials(t, push)
	return push, nil
}

// openKeyValue opens the store of an operator.
func openKeyValue[K, V, A any](t *flow.Env, s Spec[K, V, A]) (*store.KeyValue[A], error) {
	part, log, _, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	return store.OpenKeyValue(part, log, s.Value)
}

// provide registers the table for lookups and enables the change tracking that downstream operators need.
func (op *aggregate[K, V, A]) provide[_ onDemand](t *flow.Env) {
	t.Provide(op.Node(), viewsOf[K](&op.expiring, op.expiryWatermark))
	t.StoreMarks(op.Node(), &op.expiring)
	op.groupMarks = t.GroupMarks(op.Node())
	op.emitsDeletes = op.Changes != nil || op.Updates != nil
	if op.Changes != nil {
		op.expired = func(c *flow.Context, r *store.Row[A], old Entry[A]) error { return op.reportExpired(c, r, old) }
	}
	if op.Updates != nil {
		op.store.TellChanges()
		if t.AtLeastOnce {
			op.store.TellRevertedChanges()
		}
	}
}

// reportChange emits the change of a row that has been touched.
func (op *aggregate[K, V, A]) reportChange[_ onDemand](c *flow.Context, k K, key []byte, r *store.Row[A], ch Change[A]) {
	if op.groupMarks == nil {
		emitChange(c, op.Changes, k, key, ch)
		return
	}
	op.groupMarks.Begin()
	emitChange(c, op.Changes, k, key, ch)
	r.Headers = op.groupMarks.End(c, key, ch.Old.Headers, r.Headers)
}

// reportExpired emits an expired row as a deletion.
func (op *aggregate[K, V, A]) reportExpired[_ onDemand](c *flow.Context, r *store.Row[A], old Entry[A]) error {
	gone := func(c *flow.Context, k K, _ A) { op.reportChange(c, k, c.RawKey, r, Change[A]{Old: old}) }
	return op.emit(c, gone, r.Key(), r, r.Time, r.Time, window.Span{}, false)
}

// oldEntry captures a row before an update, if a downstream operator consumes changes.
func (op *aggregate[K, V, A]) oldEntry[_ onDemand](r *store.Row[A], existed bool) (old Entry[A]) {
	if !existed || op.Changes == nil {
		return old
	}
	return entryOf(r)
}

// isLive reports whether a row exists and has not expired for the current record.
func (op *aggregate[K, V, A]) isLive[_ onDemand](c *flow.Context, r *store.Row[A], existed bool) bool {
	return existed && !op.store.IsExpired(r, op.expiryWatermark(c))
}

// upsert returns the row that the current record will change. That row may have expired for the record before Fire has deleted it.
func (op *aggregate[K, V, A]) upsert[_ onDemand](c *flow.Context, key []byte) (r *store.Row[A], existed bool, err error) {
	r, existed, err = op.store.Upsert(key)
	if !existed {
		c.Env.NoteNewRow(op.Spec.Node, key)
	}
	if existed && op.Descriptor.TTL > 0 && !op.isLive(c, r, existed) {
		err = op.beforeExpiry(c, r, flow.Shift(r.Time, op.Descriptor.TTL))
	}
	return r, existed, err
}

func (op *aggregate[K, V, A]) push(c *flow.Context, k K, v V) {
	key, ok := op.requireKeyAndValue(c, k)
	if !ok {
		return
	}
	if c.Replays(op.Spec.Node) {
		op.replay(c, k, key)
		return
	}
	r, existed, err := op.upsert(c, key)
	if err != nil {
		c.Fail(err)
		return
	}
	live, was, old := op.isLive(c, r, existed), r.Value, op.oldEntry(r, existed)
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
	op.updateMetadata(r, c, live)
	op.touch(c, r)
	if op.Changes != nil {
		op.reportChange(c, k, key, r, Change[A]{old, entryOf(r)})
	}
}

// Flush implements flow.Stateful.
func (op *aggregate[K, V, A]) Flush(c *flow.Context, commit, watermark int64) error {
	op.guard.Reset()
	return op.store.Flush(commit, func(r *store.Row[A]) error { return op.update(c, r, watermark) })
}

// EmitUpdate implements flow.UpdateBuffer.
func (op *aggregate[K, V, A]) EmitUpdate(c *flow.Context, key string, _, watermark int64) error {
	if op.Updates == nil {
		return nil
	}
	r, err := op.store.TakeUpdate(key)
	if r == nil {
		return err
	}
	return op.update(c, r, watermark)
}

func (op *base[K, V, A]) update[_ onDemand](c *flow.Context, r *store.Row[A], watermark int64) error {
	if op.groupMarks == nil || len(flow.WithoutMarks(r.Headers)) > 0 { // marks do not point into a fetch response
		r.Headers = op.intern(r.Headers)
	}
	if op.Updates == nil {
		return nil
	}
	return op.emit(c, op.Updates, r.Key(), r, r.Time, min(watermark, r.Time), window.Span{}, r.Deleted)
}

// Each implements flow.Stateful.
func (op *aggregate[K, V, A]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.each(op.store.All, f, func(r *store.Row[A]) window.Span { return window.Span{} })
}
