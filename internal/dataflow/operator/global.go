package operator

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// A GlobalSpec is what a global table is made of.
type GlobalSpec[K, V any] struct {
	Node   int32
	Policy *flow.Policy
	Key    serde.Serde[K]
	Value  serde.Serde[V]
	Store  *state.Global
	Bytes  int64 // for rows that are kept decoded
}

// A Global is the latest value of every key of a topic that is read whole. It implements flow.Global. All rows are in
// Pebble, as the topic has them; those that were looked up lately are in memory too, decoded.
type Global[K, V any] struct {
	spec  GlobalSpec[K, V]
	raw   bool // a key's bytes are those that it would be encoded to
	cache *rowCache[V]
}

// NewGlobal returns the table over the rows of a store.
func NewGlobal[K, V any](s GlobalSpec[K, V]) *Global[K, V] {
	return &Global[K, V]{spec: s, raw: serde.Canonical(s.Key), cache: newRowCache[V](s.Bytes)}
}

// Change implements flow.Global. Records without a key are dropped and counted, and the policy is applied to those that
// cannot be decoded: who looks a row up has no record of the table's topic that could fail.
func (g *Global[K, V]) Change(c *flow.Context, rec *kgo.Record) (state.Change, bool) {
	s := &g.spec
	begin(c, rec, rec.Timestamp.UnixMilli())
	if c.NullKey {
		c.Drop(s.Node, flow.NullKey)
		return state.Change{}, false
	}
	policy := s.Policy
	if policy.Action == flow.Stop {
		policy = stop
	}
	k, _, ok := decode(c, s.Node, policy, rec, s.Key, s.Value)
	if !ok {
		if c.Err != nil && !flow.Passes(c.Err) {
			c.Err = fmt.Errorf("%w; check the serde of topic %s, or go on without such records: stream.OnError(stream.Skip())", c.Err, rec.Topic)
		}
		return state.Change{}, false
	}
	key := rec.Key
	if !g.raw {
		var err error
		if key, err = s.Key.Append(nil, k); err != nil {
			c.Reject(s.Policy, s.Node, flow.Undecodable, fmt.Errorf("cannot encode the key again: %w", err), 1)
			return state.Change{}, false
		}
	}
	return state.Change{Key: string(key), Value: rec.Value}, true
}

// Write implements flow.Global.
func (g *Global[K, V]) Write(changes []state.Change, e state.Extent) error {
	g.cache.begin(changes)
	defer g.cache.end(changes)
	return g.spec.Store.Write(changes, e)
}

// find returns the row of an encoded key.
func (g *Global[K, V]) find(c *flow.Context, key []byte) Entry[V] {
	shard := g.cache.shard(key)
	r, known, written := shard.get(key)
	if !known {
		r.size = int64(cachedOverhead + len(key))
		var err error
		r.present, err = g.spec.Store.Get(key, func(v []byte) (err error) {
			r.size += 2 * int64(len(v))
			r.value, err = g.spec.Value.Decode(v)
			return err
		})
		if err != nil {
			c.Fail(err)
			return Entry[V]{}
		}
		shard.put(key, r, written)
	}
	return Entry[V]{Value: r.value, Present: r.present}
}

// Show implements flow.Global.
func (g *Global[K, V]) Show(e state.Extent) { g.spec.Store.Show(e) }

// Clear implements flow.Global. Nothing was looked up yet.
func (g *Global[K, V]) Clear() error { return g.spec.Store.Clear() }

// Rows implements flow.Global.
func (g *Global[K, V]) Rows() int64 { return g.spec.Store.Rows() }

// Close implements flow.Global.
func (g *Global[K, V]) Close() { g.spec.Store.Close() }

// Each implements flow.Global.
func (g *Global[K, V]) Each(f func(key, value any) bool) error {
	return g.spec.Store.All(func(key, row []byte) (bool, error) {
		k, err := g.spec.Key.Decode(key)
		if err != nil {
			return false, fmt.Errorf("cannot decode the key %q: %w", key, err)
		}
		v, err := g.spec.Value.Decode(row)
		if err != nil {
			return false, fmt.Errorf("cannot decode the row of key %q: %w", key, err)
		}
		return f(k, v), nil
	})
}
