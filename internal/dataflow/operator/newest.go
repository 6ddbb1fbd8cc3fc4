package operator

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// newest drops records that are older than one before them under their key,
// tombstones included. For each key it keeps the latest time, as that of a row
// without a value, for as long as an older record may come that is not late.
type newest[K, V any] struct {
	aggregate[K, V, int64]
	next flow.Push[K, V]
}

// Newest makes the operator for one task. The time to live of its store is how far
// records may be behind the watermark that they carry.
func Newest[K, V any](t *flow.Task, s Spec[K, V, int64], next flow.Push[K, V]) (flow.Push[K, V], error) {
	store, err := openKeyValue(t, s)
	if err != nil {
		return nil, err
	}
	op := &newest[K, V]{aggregate[K, V, int64]{base[K, V, int64]{Spec: s}, newExpiring(store, s.Node)}, next}
	t.Register(op)
	return op.push, nil
}

func (op *newest[K, V]) push(c *flow.Context, k K, v V) {
	key, ok := op.keyed(c, k)
	if !ok {
		return
	}
	if c.Time < flow.Behind(op.now(c), op.Descriptor.TTL) {
		c.Drop(op.Spec.Node, flow.Late)
		return
	}
	r, existed, err := op.store.Upsert(key)
	if err != nil {
		c.Fail(err)
		return
	}
	// A time that has been forgotten is one that only late records are older than.
	if op.live(c, r, existed) && c.Time < r.Time {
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

// Each implements flow.Stateful: it shows the latest time of each key, ms.
func (op *newest[K, V]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.store.All(func(key string, r *state.Row[int64]) bool { return f(key, window.Span{}, r.Time) })
}
