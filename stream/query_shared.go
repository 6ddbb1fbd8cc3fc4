package stream

import (
	"context"
	"iter"
	"time"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/state"
)

// A TaskMap answers questions about a map that all keys of a task share. Each task has one of its own, so that several may have
// an entry of the same key: questions go to all of them. See App.TaskMap and App.Shared.
type TaskMap[K, V any] struct{ all Store[K, V] }

// TaskMap returns what answers questions about the TaskMap that a processor has declared as name. They fail if it has none, or
// one of other types.
func (a *App) TaskMap[K, V any](processor, name string) TaskMap[K, V] {
	s, _ := keptBy[K, K, V](a, processor, name)
	return TaskMap[K, V]{s.checked(a, nil, func() state.Declared { return state.NewTaskMap(name, s.key, s.value) })}
}

// Shared returns what answers questions about a store that processors share.
func (a *App) Shared[K, V any](m SharedMap[K, V]) TaskMap[K, V] {
	if err := a.lacks(m.node); err != nil {
		return TaskMap[K, V]{Store[K, V]{question: question{wrong: err}}}
	}
	return a.TaskMap[K, V](m.node.Name, sharedEntries)
}

// Fetch yields the entry of a key from each task that has one.
func (m TaskMap[K, V]) Fetch(ctx context.Context, key K) iter.Seq2[Record[K, V], error] {
	return m.all.stretches(ctx, query.Request{Kind: query.TaskEntries}, m.all.only(key))
}

// Range yields the entries whose keys are in [from, to), those of each task in key order. See Store.Range for what else holds.
func (m TaskMap[K, V]) Range(ctx context.Context, from, to K) iter.Seq2[Record[K, V], error] {
	return m.all.stretches(ctx, query.Request{Kind: query.TaskEntries}, m.all.between(from, to))
}

// All is Range over all entries.
func (m TaskMap[K, V]) All(ctx context.Context) iter.Seq2[Record[K, V], error] {
	return m.all.stretches(ctx, query.Request{Kind: query.TaskEntries}, m.all.unbounded())
}

// Stale is Store.Stale.
func (m TaskMap[K, V]) Stale(d time.Duration) TaskMap[K, V] { return TaskMap[K, V]{m.all.Stale(d)} }

// After is Store.After.
func (m TaskMap[K, V]) After(records ...Origin) TaskMap[K, V] {
	return TaskMap[K, V]{m.all.After(records...)}
}
