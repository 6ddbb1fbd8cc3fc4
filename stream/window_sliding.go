package stream

import (
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// Sliding is a grouped stream with sliding windows, ready to be aggregated. The windows have a fixed size, and their
// bounds follow the record timestamps: a key has one window for each distinct set of records that fits in that size.
//
// The state store holds one partial aggregate per key and timestamp, and these are merged when a window closes.
// Intermediate results ([WindowedTable.Updates]) cost more than final ones ([WindowedTable.Final]), because each commit
// visits all open windows of every changed key.
type Sliding[K, V any] struct {
	partialWindows[K, V, windowdef.Slide]
}

func newSliding[K, V any](h handle[K, V], w windowdef.Slide) Sliding[K, V] {
	return Sliding[K, V]{partialWindows[K, V, windowdef.Slide]{h, w, &lateOutlet[K, V]{}, store.SlidingKind}}
}

// Count counts the records of each key and window in the state store called name.
func (s Sliding[K, V]) Count[_ OnDemand](name string, opts ...state.Option) WindowedTable[K, int64] {
	return aggregatePartials(s.partialWindows, graph.OpCount, name, countOf[V](), operator.Sliding[K, V, int64], opts)
}

// Reduce combines the values of each key and window in event-time order. f must be associative, because it also
// combines partial results. It may modify its arguments.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (s Sliding[K, V]) Reduce[_ OnDemand](name string, f func(V, V) V, opts ...state.Option) WindowedTable[K, V] {
	t := aggregatePartials(s.partialWindows, graph.OpReduce, name, reduceOf(f), operator.Sliding[K, V, V], opts)
	requireFuncs(s.h.top, t.out.node, f)
	return t
}

// Aggregate folds the values of each key and window in event-time order, starting from zero(). add may modify and
// return its first argument.
//
// All values are stored, and each window folds all of its values when it closes, so AggregateMerged is much cheaper. To
// detect failures early, add is also called once with a fresh zero() when a value arrives.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (s Sliding[K, V]) Aggregate[A any](name string, zero func() A, add func(A, V) A, opts ...state.Option) WindowedTable[K, A] {
	t := aggregateSlidingValues(s, name, aggregateOf(zero, add, nil), lazyValueSerde[V](s.h.top), opts)
	declareInputs(t.out.node, false, s.h.top.valueRows(typeOf[V](), "input"))
	requireFuncs(s.h.top, t.out.node, zero, add)
	return t
}

// AggregateMerged computes one aggregate per key and sliding window. add folds each value once into a partial
// aggregate. A window then costs a few merge calls, regardless of its record count.
//
// zero returns an empty aggregate; merging with it must change nothing. merge combines two partial aggregates, the
// earlier one first, and may modify and return either argument.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (s Sliding[K, V]) AggregateMerged[A any](
	name string, zero func() A, add func(A, V) A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := aggregatePartials(s.partialWindows, graph.OpAggregate, name, aggregateOf(zero, add, merge), operator.Sliding[K, V, A], opts)
	requireFuncs(s.h.top, t.out.node, zero, add, merge)
	return t
}

// Late returns the records that arrived after all windows that could contain them had closed, keyed by the grouping
// key.
func (s Sliding[K, V]) Late[_ OnDemand]() Stream[K, V] { return lateStream(s.h, s.late) }

// aggregateSlidingValues adds a sliding aggregation without a merge function. value supplies the serde for stored
// values.
func aggregateSlidingValues[K, V, A any](
	s Sliding[K, V], name string, fold operator.Fold[V, A], value func() (serde.Serde[V], error), opts []state.Option,
) WindowedTable[K, A] {
	describe := func(value serde.Serde[V]) string { return serde.Describe(operator.List(value)) }
	return aggregateStoredValues(s.partialWindows, name, fold, value, operator.SlidingValues[K, V, A], describe, opts)
}
