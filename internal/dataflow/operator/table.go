package operator

import "github.com/weirstream/weir/internal/dataflow/flow"

// table keeps the latest value of every key; tombstones delete.
type table[K, V any] struct{ aggregate[K, V, V] }

// Table creates a task's operator that materializes a stream as a table.
func Table[K, V any](t *flow.Env, s Spec[K, V, V]) (flow.Push[K, V], error) {
	store, err := openKeyValue(t, s)
	if err != nil {
		return nil, err
	}
	op := &table[K, V]{aggregate[K, V, V]{base[K, V, V]{Spec: s}, newExpiring(store, s.Node)}}
	op.provide(t)
	t.Register(op)
	return op.put, nil
}

func (op *table[K, V]) put(c *flow.Context, k K, v V) {
	if op.NoKey != nil && c.NullKey && !c.Deleted {
		c.Reject(op.Policy, op.Spec.Node, flow.NullKey, op.NoKey, 1)
		return
	}
	key, ok := op.requireKey(c, k)
	if !ok {
		return
	}
	if c.Replays(op.Spec.Node) && !op.rewrites(c, key) {
		op.replay(c, k, key)
		return
	}
	if c.IsRepair() && !c.Replays(op.Spec.Node) && !op.admitsRepair(c, key) {
		return
	}
	if c.Deleted {
		op.remove(c, k, key)
		return
	}
	if op.Replace != nil && !op.mayReplace(c, key, v) {
		return
	}
	r, existed, err := op.upsert(c, key)
	if err != nil {
		c.Fail(err)
		return
	}
	var old Entry[V]
	if existed {
		old = entryOf(r)
	}
	r.Value, r.Time, r.Headers = v, c.Time, c.Headers
	op.touch(c, r)
	if op.Changes != nil {
		op.reportChange(c, k, key, r, Change[V]{old, entryOf(r)})
	}
}

// mayReplace applies Spec.Replace to the stored row of a key, if there is one.
func (op *table[K, V]) mayReplace[_ onDemand](c *flow.Context, key []byte, v V) bool {
	r, err := op.store.Get(key)
	if err != nil {
		c.Fail(err)
		return false
	}
	if r == nil {
		return true
	}
	if err = op.Replace(r.Value, v); err != nil {
		c.Reject(op.Policy, op.Spec.Node, flow.Failed, err, 1)
	}
	return err == nil
}

func (op *table[K, V]) remove(c *flow.Context, k K, key []byte) {
	r, err := op.store.Get(key)
	switch {
	case r == nil:
	case !op.isLive(c, r, true):
		err = op.beforeExpiry(c, r, flow.Shift(r.Time, op.Descriptor.TTL))
	case c.Env.DeletesAreExpiries[op.Node()]:
		err = op.beforeExpiry(c, r, max(c.Time, r.Time+1))
	}
	if err != nil {
		c.Fail(err)
		return
	}
	if r == nil {
		return // a tombstone for a key that has no row
	}
	old := entryOf(r)
	op.store.Remove(r)
	r.Time, r.Headers = c.Time, c.Headers
	op.touch(c, r)
	if op.Changes != nil {
		op.reportChange(c, k, key, r, Change[V]{Old: old})
	}
}
