package store

import (
	"time"

	"github.com/weirstream/weir/serde"
)

// NewSeries creates the map of a state.Series. keep is how long an entry is retained after its timestamp, in event time.
func NewSeries[V any](name string, s serde.Serde[V], keep time.Duration) *Map[time.Time, V] {
	m := NewMap(name, serde.Time, s, keep)
	m.piece.Kind = "series"
	return m
}

// PutInSeries stores an entry whose TTL counts from its key instead of the time of the write. It reports false, and stores
// nothing, if the entry would already be expired.
func PutInSeries[V any](m *Map[time.Time, V], at time.Time, v V) bool {
	suffix, ok := m.keySuffix(at)
	m.rowKey(suffix) // panics outside of a call
	if !ok || saturatingAdd(at.UnixMilli(), m.ttl) <= m.store.now {
		return false
	}
	m.update(suffix, func(r *Row[cell], _ bool) {
		r.Value, r.Time = &valueCell[V]{m.copy.Of(v), m.value, m.ttl}, at.UnixMilli()
	})
	return true
}
