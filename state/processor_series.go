package state

import (
	"iter"
	"time"

	"github.com/weirstream/weir/serde"
)

// A Series is what there was at which time, for the key being processed: a Map by time,
// whose entries are kept for so long after their own time, as the watermark tells it.
// Its Range is a stretch of time:
//
//	for at, v := range s.Range().From(start).Before(end).All() { ... }
type Series[V any] struct{ *Map[time.Time, V] }

// NewSeries declares a Series called name. Processors use Operator.Series, which also
// finds the serde.
func NewSeries[V any](name string, s serde.Serde[V], keep time.Duration) *Series[V] {
	m := NewMap(name, serde.Time, s, TTL(keep))
	m.Kind = "series"
	return &Series[V]{m}
}

// Put stores v at a time, in whole milliseconds, in place of what is there. If its time
// to be kept is over it stores nothing, and returns false.
func (s *Series[V]) Put(at time.Time, v V) bool {
	rest, ok := s.rest(at)
	s.rowKey(rest) // panics outside of a call
	if !ok || later(at.UnixMilli(), s.ttl) <= s.store.now {
		return false
	}
	s.change(rest, func(r *Row[cell], _ bool) {
		r.Value, r.Time = &content[V]{s.copy.Of(v), s.value, s.ttl}, at.UnixMilli()
	})
	return true
}

// All yields the entries in the order of time.
func (s *Series[V]) All() iter.Seq2[time.Time, V] { return s.Range().All() }

// Latest returns the last entry before a time, and whether there is one.
func (s *Series[V]) Latest(before time.Time) (at time.Time, v V, ok bool) {
	for at, v := range s.Range().Before(before).Backward().All() {
		return at, v, true
	}
	return at, v, false
}
