package store

import (
	"iter"

	"github.com/weirstream/weir/serde"
)

// A GlobalHandle implements state.Global.
type GlobalHandle[K, V any] struct {
	rows GlobalSource[K, V]
	key  serde.Serde[K]
}

// A GlobalSource reads a global table on behalf of one processor.
type GlobalSource[K, V any] interface {
	RangeSource[K, V]
	// Get returns a copy of the row with key k, and whether there is one.
	Get(k K) (V, bool)
}

// NewGlobalHandle returns a handle for rows. key is the key serde of the table's topic.
func NewGlobalHandle[K, V any](rows GlobalSource[K, V], key serde.Serde[K]) *GlobalHandle[K, V] {
	return &GlobalHandle[K, V]{rows, key}
}

// Get returns a copy of the row with key k, and whether there is one.
func (h *GlobalHandle[K, V]) Get(k K) (V, bool) { return h.rows.Get(k) }

// All yields the rows in encoded key order, from a snapshot.
func (h *GlobalHandle[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { h.rows.EachInRange(KeyRange{}, yield) }
}

// Range starts a range query that covers all rows.
func (h *GlobalHandle[K, V]) Range() MapRange[K, V] { return newMapRange[K, V](h.rows, h.key) }
