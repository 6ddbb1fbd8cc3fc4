package stream

import (
	"errors"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/state"
)

// Sessions is a grouped stream with session windows, ready to be aggregated.
type Sessions[K, V any] struct {
	h    handle[K, V]
	w    windowdef.Session
	late *lateOutlet[K, V]
}

var errLateWithoutAggregation = errors.New("cannot read late records from windows that have no aggregation: call Count, Reduce " +
	"or Aggregate on the same windowed stream")

// Count counts the records of each session in the state store called name.
func (s Sessions[K, V]) Count[_ OnDemand](name string, opts ...state.Option) WindowedTable[K, int64] {
	return aggregateSessions(s, graph.OpCount, name, countOf[V](), opts)
}

// Reduce combines the values of each session with f. When a record bridges sessions, their aggregates are combined in
// time order, and the record's value is added last.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (s Sessions[K, V]) Reduce[_ OnDemand](name string, f func(V, V) V, opts ...state.Option) WindowedTable[K, V] {
	t := aggregateSessions(s, graph.OpReduce, name, reduceOf(f), opts)
	requireFuncs(s.h.top, t.out.node, f)
	return t
}

// Aggregate folds the values of each session with add, starting from zero(). When a record bridges two sessions, merge
// combines their aggregates, with the earlier session as its first argument. add and merge may modify their arguments.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (s Sessions[K, V]) Aggregate[A any](
	name string, zero func() A, add func(A, V) A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := aggregateSessions(s, graph.OpAggregate, name, aggregateOf(zero, add, merge), opts)
	requireFuncs(s.h.top, t.out.node, zero, add, merge)
	return t
}

// Late returns the records that arrived after their session had closed, keyed by the grouping key.
func (s Sessions[K, V]) Late[_ OnDemand]() Stream[K, V] { return lateStream(s.h, s.late) }

func aggregateSessions[K, V, A any](
	s Sessions[K, V], op *graph.Operation, name string, fold operator.Fold[V, A], opts []state.Option,
) WindowedTable[K, A] {
	n := addWindowStateful[K, A](s.h.top, s.w, op, name, graph.SessionKind, s.h.at.node, opts)
	n.Layout = store.RowsBySession(s.w)
	delay := s.w.GapMs() + s.w.GraceMs()
	table := windowedTable(s.h, n, s.late, fold, delay, func(t *flow.Env, sp operator.Spec[K, V, A]) (flow.Push[K, V], error) {
		return operator.Session(t, sp, s.w)
	})
	table.windows.session = &s.w
	return table
}
