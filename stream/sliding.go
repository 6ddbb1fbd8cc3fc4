package stream

import (
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A Sliding is a grouped stream that windows slide over. Each distinct set of a
// key's records that are near each other in time is one window.
//
// What is kept is what the values at each time of a key come to, and windows are
// put together from that when they close. Updates are more work: a record changes
// every window that holds it, and at each commit the open windows of every key that
// has changed are gone through once.
type Sliding[K, V any] struct{ parts[K, V, window.Slide] }

func slidingOver[K, V any](h handle[K, V], w window.Slide) Sliding[K, V] {
	return Sliding[K, V]{parts[K, V, window.Slide]{h, w, &lateOutlet[K, V]{}, state.SlidingKind}}
}

// Count counts the records of every key and window.
func (s Sliding[K, V]) Count[_ OnDemand](name string, opts ...state.Option) WindowedTable[K, int64] {
	return inParts(s.parts, "count", name, countOf[V](), operator.Sliding[K, V, int64], opts)
}

// Reduce combines the values of every key and window, in the order of time. f must
// be associative: the values of a stretch of time are combined first, and then
// stretches. It may change its arguments.
func (s Sliding[K, V]) Reduce[_ OnDemand](name string, f func(V, V) V, opts ...state.Option) WindowedTable[K, V] {
	t := inParts(s.parts, "reduce", name, reduceOf(f), operator.Sliding[K, V, V], opts)
	given(s.h.top, t.out.node, f)
	return t
}

// Aggregate folds the values of every key and window, in the order of time, into an
// A that starts as zero(). add may change its first argument and return it.
//
// The values are kept, and each window folds all that it holds when it closes:
// where an aggregate can be merged, AggregateMerged costs far less. So that a value
// for which add fails is known by then, add is called for it once when it comes,
// with a zero() of its own.
func (s Sliding[K, V]) Aggregate[A any](name string, zero func() A, add func(A, V) A, opts ...state.Option) WindowedTable[K, A] {
	t := inSlidingValues(s, name, aggregateOf(zero, add, nil), lazyValueSerde[V](s.h.top), opts)
	given(s.h.top, t.out.node, zero, add)
	return t
}

// AggregateMerged is Aggregate for aggregates that can be merged: each record is
// then folded once, and a window costs some calls of merge, however many records it
// holds. merge joins what was folded from two stretches of time, the earlier one
// first; merging with zero() must change nothing. It may change and return either argument.
func (s Sliding[K, V]) AggregateMerged[A any](
	name string, zero func() A, add func(A, V) A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := inParts(s.parts, "aggregate", name, aggregateOf(zero, add, merge), operator.Sliding[K, V, A], opts)
	given(s.h.top, t.out.node, zero, add, merge)
	return t
}

// Late is the stream of records that came too late for all windows that could hold
// them, under the grouping's key.
func (s Sliding[K, V]) Late[_ OnDemand]() Stream[K, V] { return lateStream(s.h, s.late) }

// inSlidingValues adds an aggregation that cannot be merged: values are kept, as value encodes them.
func inSlidingValues[K, V, A any](
	s Sliding[K, V], name string, fold operator.Fold[V, A], value func() (serde.Serde[V], error), opts []state.Option,
) WindowedTable[K, A] {
	describe := func(value serde.Serde[V]) string { return serde.Describe(operator.List(value)) }
	return inPartsOfValues(s.parts, name, fold, value, operator.SlidingValues[K, V, A], describe, opts)
}
