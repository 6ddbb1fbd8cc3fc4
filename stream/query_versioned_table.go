package stream

import (
	"context"
	"fmt"
	"iter"
	"math"
	"time"

	"github.com/weirstream/weir/internal/query"
)

// Versions is a read-only handle for querying the current and past values of a versioned table in a running app. Create
// it with [App.Versions]. The earliest time that can be queried is the committed watermark minus the table's history
// retention; looking up an earlier time returns an error.
type Versions[K, V any] struct{ store Store[K, V] }

// Version is a value of a key in a versioned table, with the interval in which it was valid.
type Version[V any] struct {
	Value V
	From  time.Time
	Until time.Time // when the value was replaced or deleted; zero if it is still current
}

// Versions returns a handle for interactive queries on the versioned table t, which must belong to the app's topology.
// It may be called before Run.
func (a *App) Versions[K, V any](t VersionedTable[K, V]) Versions[K, V] {
	return Versions[K, V]{newStore[K, V](a, t.h.top, t.h.at.node)}
}

// Get returns the latest value for key and whether it exists.
func (v Versions[K, V]) Get(ctx context.Context, key K) (V, bool, error) {
	return v.store.Get(ctx, key)
}

// AsOf returns the value that key had at the given event time, and whether it existed then.
func (v Versions[K, V]) AsOf(ctx context.Context, key K, at time.Time) (value V, ok bool, err error) {
	for version, err := range v.Fetch(ctx, key, at, at.Add(time.Millisecond)) {
		return version.Value, err == nil, err
	}
	return value, false, nil
}

// Fetch iterates in time order over the versions of key that were valid at some point in [from, to). A zero time means
// unbounded. Versions older than the history retention are omitted.
func (v Versions[K, V]) Fetch(ctx context.Context, key K, from, to time.Time) iter.Seq2[Version[V], error] {
	return func(yield func(Version[V], error) bool) {
		k, err := v.store.key.Append([]byte{}, key)
		if err != nil {
			yield(Version[V]{}, v.store.wrapError(fmt.Errorf("cannot encode the key: %w", err)))
			return
		}
		r := query.Request{Kind: query.Versions, Key: k, Start: timeBound(from, math.MinInt64), End: timeBound(to, math.MaxInt64)}
		for row, err := range v.store.rows(ctx, r) {
			version := Version[V]{Value: row.Value, From: row.Time}
			if err == nil && row.Window.EndMs() != math.MaxInt64 {
				version.Until = row.Window.End()
			}
			if !yield(version, err) {
				return
			}
		}
	}
}

// Range iterates over the latest values of the keys in [from, to); see [Store.Range].
func (v Versions[K, V]) Range(ctx context.Context, from, to K) iter.Seq2[Record[K, V], error] {
	return v.store.Range(ctx, from, to)
}

// All iterates over the latest values of all keys; see [Store.All].
func (v Versions[K, V]) All(ctx context.Context) iter.Seq2[Record[K, V], error] {
	return v.store.All(ctx)
}

// Stale returns a copy of the query handle that may read the latest value of a key from a standby replica that lags by
// at most d. Queries for past versions are always served by the active task.
func (v Versions[K, V]) Stale(d time.Duration) Versions[K, V] {
	return Versions[K, V]{v.store.Stale(d)}
}

// After returns a copy of the query handle whose queries wait until the app has processed the given input records, each
// identified by topic, partition and offset. Use it to read your own writes.
func (v Versions[K, V]) After(records ...Origin) Versions[K, V] {
	return Versions[K, V]{v.store.After(records...)}
}
