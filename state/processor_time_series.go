package state

import (
	"iter"
	"time"

	"github.com/weirstream/weir/serde"
)

// A Series is a time series scoped to the current key: a Map keyed by timestamp. An entry expires when the watermark
// reaches its timestamp plus the retention period. Range selects a time interval:
//
//	for at, v := range s.Range().From(start).Before(end).All() { ... }
type Series[V any] struct{ *Map[time.Time, V] }

// NewSeries creates a state variable that holds one time series per record key. name identifies its stored data and
// must be unique within the processor. s serializes the values, and keep is how long an entry is retained after its
// timestamp, in event time. Applications should use stream.Operator.Series, which also selects the serde.
func NewSeries[V any](name string, s serde.Serde[V], keep time.Duration) *Series[V] {
	m := NewMap(name, serde.Time, s, TTL(keep))
	m.Kind = "series"
	return &Series[V]{m}
}

// Put stores v at the given time, truncated to milliseconds, replacing any existing entry. If the entry would already
// be expired, Put stores nothing and returns false.
func (s *Series[V]) Put(at time.Time, v V) bool {
	suffix, ok := s.keySuffix(at)
	s.rowKey(suffix) // panics outside of a call
	if !ok || saturatingAdd(at.UnixMilli(), s.ttl) <= s.store.now {
		return false
	}
	s.update(suffix, func(r *Row[cell], _ bool) {
		r.Value, r.Time = &valueCell[V]{s.copy.Of(v), s.value, s.ttl}, at.UnixMilli()
	})
	return true
}

// All yields the entries in chronological order.
func (s *Series[V]) All() iter.Seq2[time.Time, V] { return s.Range().All() }

// Latest returns the newest entry strictly before the given time, and whether one exists.
func (s *Series[V]) Latest(before time.Time) (at time.Time, v V, ok bool) {
	for at, v := range s.Range().Before(before).Backward().All() {
		return at, v, true
	}
	return at, v, false
}
