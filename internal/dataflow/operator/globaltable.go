package operator

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// A GlobalSpec configures a global table.
type GlobalSpec[K, V any] struct {
	Node   int32
	Policy *flow.Policy
	Key    serde.Serde[K]
	Value  serde.Serde[V]
	Store  *store.Global
	Bytes  int64 // size of the cache of decoded rows

	Scanned bool // a processor may iterate over the rows
}

// A Global implements flow.Global: it holds the latest value of each key in all partitions of a topic. Rows are stored
// in Pebble in the topic's encoding, and recently used rows are cached in decoded form.
type Global[K, V any] struct {
	spec    GlobalSpec[K, V]
	schemas *SchemaHeaders
	raw     bool // the key serde is canonical, so keys need no re-encoding
	cache   *rowCache[V]
	scanner *store.GlobalScanner
}

// NewGlobal returns a global table backed by s.Store.
func NewGlobal[K, V any](s GlobalSpec[K, V]) *Global[K, V] {
	var scanBytes int64
	if s.Scanned {
		scanBytes = s.Bytes / 2
	}
	return &Global[K, V]{
		spec: s, schemas: SchemaHeadersOf(s.Key, s.Value), raw: serde.Canonical(s.Key),
		cache: newRowCache[V](s.Bytes - scanBytes), scanner: store.NewGlobalScanner(s.Store, s.Key, s.Value, scanBytes),
	}
}

// Change implements flow.Global. Records with null keys are dropped and counted. Records are decoded here to apply the
// error policy, because the source record is not available at lookup time.
func (g *Global[K, V]) Change(c *flow.Context, rec *kgo.Record) (store.Change, bool) {
	s := &g.spec
	begin(c, rec, rec.Timestamp.UnixMilli())
	if c.NullKey {
		c.Drop(s.Node, flow.NullKey)
		return store.Change{}, false
	}
	if flow.IsCopyForStreams(rec) {
		c.Drop(s.Node, flow.Older)
		return store.Change{}, false
	}
	policy := s.Policy
	if policy.Action == flow.Stop {
		policy = stopPolicy
	}
	k, _, ok := decode(c, s.Node, policy, rec, g.schemas, s.Key, s.Value)
	if !ok {
		if c.Err != nil && !flow.IsTransient(c.Err) {
			c.Err = fmt.Errorf("%w"+remedy.List(
				"check the serde of topic %s",
				"skip such records with "+remedy.Skip.In(c.Env.Language),
			), c.Err, rec.Topic)
		}
		return store.Change{}, false
	}
	key := rec.Key
	if !g.raw {
		var err error
		if key, err = s.Key.Append(nil, k); err != nil {
			c.Reject(s.Policy, s.Node, flow.Undecodable, fmt.Errorf("cannot re-encode the key of a global table record: %w", err), 1)
			return store.Change{}, false
		}
	}
	// Rows have no headers, so a schema ID from a header is stored as a prefix.
	return store.Change{Key: string(key), Value: g.schemas.Value(rec)}, true
}

// Write implements flow.Global.
func (g *Global[K, V]) Write(changes []store.Change, e store.Extent) error {
	g.cache.begin(changes)
	defer g.cache.end(changes)
	if len(changes) > 0 {
		g.scanner.BeginWrite()
		defer g.scanner.EndWrite()
	}
	return g.spec.Store.Write(changes, e)
}

// find returns the row of an encoded key. The value is shared with other tasks.
func (g *Global[K, V]) find(key []byte) (Entry[V], error) {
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
			return Entry[V]{}, err
		}
		shard.put(key, r, written)
	}
	return Entry[V]{Value: r.value, Present: r.present}, nil
}

// Show implements flow.Global.
func (g *Global[K, V]) Show(e store.Extent) { g.spec.Store.Show(e) }

// Clear implements flow.Global. It runs before any lookup, so the cache is empty.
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
			return false, fmt.Errorf("cannot decode the key %q of a global table row: %w", key, err)
		}
		v, err := g.spec.Value.Decode(row)
		if err != nil {
			return false, fmt.Errorf("cannot decode the row of key %q: %w", key, err)
		}
		return f(k, v), nil
	})
}
