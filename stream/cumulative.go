package stream

import (
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A Cumulative is a grouped stream cut into windows that grow step by step, as a
// day's total so far does each hour. A key with a record in one of them has a result
// for it, and for each that follows within the whole.
//
// A record costs one fold, however many windows hold it. Updates are more work: a
// record changes all windows that hold it, and each of them is told at the commit.
type Cumulative[K, V any] struct{ parts[K, V, window.Growing] }

func cumulativeOver[K, V any](h handle[K, V], w window.Growing) Cumulative[K, V] {
	return Cumulative[K, V]{parts[K, V, window.Growing]{h, w, &lateOutlet[K, V]{}, state.GrowingKind}}
}

// Count counts the records of every key and window.
func (w Cumulative[K, V]) Count[_ OnDemand](name string, opts ...state.Option) WindowedTable[K, int64] {
	return inParts(w.parts, "count", name, countOf[V](), operator.Growing[K, V, int64], opts)
}

// Reduce combines the values of every key and window. f must be associative: what
// came in different steps is combined step by step first.
func (w Cumulative[K, V]) Reduce[_ OnDemand](name string, f func(V, V) V, opts ...state.Option) WindowedTable[K, V] {
	t := inParts(w.parts, "reduce", name, reduceOf(f), operator.Growing[K, V, V], opts)
	given(w.h.top, t.out.node, f)
	return t
}

// Aggregate folds the values of every key and window into an A that starts as
// zero(). add may change its first argument and return it.
//
// Values that come while windows that end earlier are open wait in state until those
// close: where an aggregate can be merged, AggregateMerged keeps less. So that a value
// for which add fails is known by then, add is called for it once when it comes, with
// a zero() of its own.
func (w Cumulative[K, V]) Aggregate[A any](name string, zero func() A, add func(A, V) A, opts ...state.Option) WindowedTable[K, A] {
	t := inGrowingValues(w, name, aggregateOf(zero, add, nil), lazyValueSerde[V](w.h.top), opts)
	given(w.h.top, t.out.node, zero, add)
	return t
}

// AggregateMerged is Aggregate for aggregates that can be merged. merge joins what
// was folded from two stretches of a window, the earlier one first; merging with
// zero() must change nothing. It may change and return either argument.
func (w Cumulative[K, V]) AggregateMerged[A any](
	name string, zero func() A, add func(A, V) A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := inParts(w.parts, "aggregate", name, aggregateOf(zero, add, merge), operator.Growing[K, V, A], opts)
	given(w.h.top, t.out.node, zero, add, merge)
	return t
}

// Late is the stream of records that came after the whole window had closed, under
// the grouping's key.
func (w Cumulative[K, V]) Late[_ OnDemand]() Stream[K, V] { return lateStream(w.h, w.late) }

// inGrowingValues adds an aggregation that cannot be merged: values may have to wait, as value encodes them.
func inGrowingValues[K, V, A any](
	w Cumulative[K, V], name string, fold operator.Fold[V, A], value func() (serde.Serde[V], error), opts []state.Option,
) WindowedTable[K, A] {
	describe := func(value serde.Serde[V]) string {
		total, _ := valueSerdeOf[A](w.h.top) // there is one: that was checked first
		return operator.DescribeUnfolded(operator.List(value), total)
	}
	return inPartsOfValues(w.parts, name, fold, value, operator.GrowingValues[K, V, A], describe, opts)
}
