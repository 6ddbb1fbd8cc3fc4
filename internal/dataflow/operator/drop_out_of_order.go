package operator

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// newest drops records, including tombstones, that are older than a previous record with the same key. It stores each
// key's latest event time as a row timestamp, until any older record would be late.
type newest[K, V any] struct {
	timedGuard[K, V, int64]
	next flow.Push[K, V]
}

// Newest creates a task's operator that drops out-of-order records per key. The store's TTL is how far a record may lag
// its carried watermark.
func Newest[K, V any](t *flow.Env, s Spec[K, V, int64], next flow.Push[K, V]) (flow.Push[K, V], error) {
	op := &newest[K, V]{next: next}
	if err := op.open(t, s); err != nil {
		return nil, err
	}
	t.Register(op)
	return op.push, nil
}

func (op *newest[K, V]) push(c *flow.Context, k K, v V) {
	key, ok := op.requireKey(c, k)
	if !ok {
		return
	}
	if c.Time < flow.Behind(op.latenessWatermark(c), op.Descriptor.TTL) && !c.HasConsent(flow.MayBeOutdated) {
		c.Discard(op.Spec.Node, flow.Late, flow.MayBeOutdated)
		return
	}
	r, existed, err := op.store.Upsert(key)
	if err != nil {
		c.Fail(err)
		return
	}
	// An expired row can be ignored: any older record was dropped as late above.
	if op.isLive(c, r, existed) && c.Time < r.Time {
		c.Drop(op.Spec.Node, flow.Older)
		return
	}
	r.Time = c.Time
	op.touch(c, r)
	op.next(c, k, v)
}

// Flush implements flow.Stateful.
func (op *newest[K, V]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, nil)
}

// Each implements flow.Stateful. It yields the latest event time of each key, in ms.
func (op *newest[K, V]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.store.All(func(key string, r *store.Row[int64]) bool { return f(key, window.Span{}, r.Time) })
}
