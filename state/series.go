package state

import (
	"iter"
	"time"

	"github.com/weirstream/weir/internal/store"
)

// A Series is a time series scoped to the current key: a Map keyed by timestamp. Declare it with stream.Operator.Series.
// An entry expires when the watermark reaches its timestamp plus the retention period. Range selects a time interval:
//
//	for at, v := range s.Range().From(start).Before(end).All() { ... }
type Series[V any] struct{ *Map[time.Time, V] }

// Put stores v at the given time, truncated to milliseconds, replacing any existing entry. If the entry would already
// be expired, Put stores nothing and returns false.
func (s *Series[V]) Put(at time.Time, v V) bool {
	return store.PutInSeries((*store.Map[time.Time, V])(s.Map), at, v)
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
