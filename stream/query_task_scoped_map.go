package stream

import (
	"context"
	"iter"
	"time"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/store"
)

// TaskMap runs interactive queries against a task-scoped map. Each task has its own map, so queries go to all tasks and
// may return the same key several times. See [App.TaskMap] and [App.Shared].
type TaskMap[K, V any] struct{ store Store[K, V] }

// TaskMap returns a handle for interactive queries on the per-task key-value store that a custom processor declared
// with [Operator.TaskMap]. processor is the name passed to [Stream.Process], and name is the name of the map. Queries
// fail if there is no such map or its key and value types are not K and V.
func (a *App) TaskMap[K, V any](processor, name string) TaskMap[K, V] {
	s, _ := processorStore[K, K, V](a, processor, name)
	return TaskMap[K, V]{s.validated(a, nil, func() store.Declared { return store.NewTaskMap(name, s.key, s.value, 0) })}
}

// Shared returns a handle for interactive queries on a state store that is shared by several processors.
func (a *App) Shared[K, V any](m SharedMap[K, V]) TaskMap[K, V] {
	if err := a.checkOwnsTable(m.node); err != nil {
		return TaskMap[K, V]{Store[K, V]{queryClient: queryClient{err: err}}}
	}
	return a.TaskMap[K, V](m.node.Name, sharedEntries)
}

// Fetch looks up key in the map of every task (there is one task per input partition), and iterates over the entries
// found. It yields at most one entry per task.
func (m TaskMap[K, V]) Fetch(ctx context.Context, key K) iter.Seq2[Record[K, V], error] {
	return m.store.scan(ctx, query.Request{Kind: query.TaskEntries}, m.store.singleKey(key))
}

// Range iterates over the entries with keys in [from, to), in key order within each task. See [Store.Range] for
// ordering, paging and errors.
func (m TaskMap[K, V]) Range(ctx context.Context, from, to K) iter.Seq2[Record[K, V], error] {
	return m.store.scan(ctx, query.Request{Kind: query.TaskEntries}, m.store.between(from, to))
}

// All iterates over all entries, in key order within each task.
func (m TaskMap[K, V]) All(ctx context.Context) iter.Seq2[Record[K, V], error] {
	return m.store.scan(ctx, query.Request{Kind: query.TaskEntries}, m.store.unbounded())
}

// Stale returns a copy of the query handle that may also read from a standby replica that lags by at most d. Such
// queries stay available during rebalances and failover.
func (m TaskMap[K, V]) Stale(d time.Duration) TaskMap[K, V] { return TaskMap[K, V]{m.store.Stale(d)} }

// After returns a copy of the query handle whose queries wait until the app has processed the given input records, each
// identified by topic, partition and offset. Use it to read your own writes.
func (m TaskMap[K, V]) After(records ...Origin) TaskMap[K, V] {
	return TaskMap[K, V]{m.store.After(records...)}
}
