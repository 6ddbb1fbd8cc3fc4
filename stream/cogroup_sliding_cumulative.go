package stream

import (
	"errors"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// CogroupedSliding is a cogroup (several streams that update one aggregate per key) with sliding windows, ready to be
// aggregated.
type CogroupedSliding[K, A any] struct {
	cogroup Cogrouped[K, A]
	s       Sliding[K, operator.Contribution[A]]
}

// Aggregate folds the values of each key and window in event-time order, starting from zero(). Each value is stored
// with the index of its input stream, so adding or removing an input makes the state store incompatible. See
// [Sliding.Aggregate] for the cost; AggregateMerged is much cheaper if aggregates can be merged.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (c CogroupedSliding[K, A]) Aggregate[_ OnDemand](name string, zero func() A, opts ...state.Option) WindowedTable[K, A] {
	t := aggregateSlidingValues(c.s, name, cogroupFold(zero, nil), c.cogroup.storedSerde, opts)
	declareInputs(t.out.node, true, c.cogroup.inputTypes()...)
	requireFuncs(c.s.h.top, t.out.node, zero)
	return t
}

// AggregateMerged computes one aggregate per key and sliding window from all input streams. It folds each record once
// into a partial aggregate, and builds each window by merging partial aggregates.
//
// zero returns an empty aggregate; merging with it must change nothing. merge combines two partial aggregates, the
// earlier one first, and may modify and return either argument.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (c CogroupedSliding[K, A]) AggregateMerged[_ OnDemand](
	name string, zero func() A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := aggregatePartials(c.s.partialWindows, graph.OpAggregate, name, cogroupFold(zero, merge),
		operator.Sliding[K, operator.Contribution[A], A], opts)
	requireFuncs(c.s.h.top, t.out.node, zero, merge)
	return t
}

// Late returns the records of input g that arrived after all their windows had closed. g must be a stream that was used
// with Cogroup or With.
func (c CogroupedSliding[K, A]) Late[V any](g Grouped[K, V]) Stream[K, V] {
	return lateOf(c.cogroup, lateStream(c.s.h, c.s.late), g)
}

// CogroupedCumulative is a cogroup (several streams that update one aggregate per key) with cumulative windows, ready
// to be aggregated.
type CogroupedCumulative[K, A any] struct {
	cogroup Cogrouped[K, A]
	w       Cumulative[K, operator.Contribution[A]]
}

// Aggregate folds the values of all input streams into one aggregate per key and cumulative window, starting from
// zero(). It keeps its state in the state store called name, which opts configure.
//
// A value that arrives while earlier windows are still open is buffered in the store, tagged with the index of its
// input stream. Adding or removing an input therefore makes existing state incompatible.
func (c CogroupedCumulative[K, A]) Aggregate[_ OnDemand](name string, zero func() A, opts ...state.Option) WindowedTable[K, A] {
	t := aggregateCumulativeValues(c.w, name, cogroupFold(zero, nil), c.cogroup.storedSerde, opts)
	declareInputs(t.out.node, true, c.cogroup.inputTypes()...)
	requireFuncs(c.w.h.top, t.out.node, zero)
	return t
}

// AggregateMerged computes one aggregate per key and cumulative window from all input streams. It stores one partial
// aggregate for each step by which the window grows, and builds each window by merging them.
//
// zero returns an empty aggregate; merging with it must change nothing. merge combines two partial aggregates, the
// earlier one first, and may modify and return either argument.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (c CogroupedCumulative[K, A]) AggregateMerged[_ OnDemand](
	name string, zero func() A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := aggregatePartials(c.w.partialWindows, graph.OpAggregate, name, cogroupFold(zero, merge),
		operator.Cumulative[K, operator.Contribution[A], A], opts)
	requireFuncs(c.w.h.top, t.out.node, zero, merge)
	return t
}

// Late returns a stream of the records of g that were not aggregated because all cumulative windows containing their
// timestamp had already closed. g must be an input of this cogroup.
func (c CogroupedCumulative[K, A]) Late[V any](g Grouped[K, V]) Stream[K, V] {
	return lateOf(c.cogroup, lateStream(c.w.h, c.w.late), g)
}

// storedSerde returns a serde for values of any input stream, for window types that store input values.
func (c Cogrouped[K, A]) storedSerde() (serde.Serde[operator.Contribution[A]], error) {
	var streams []serde.Serde[operator.Contribution[A]]
	var errs []error
	for i, in := range c.inputs {
		s, err := in.storedSerde(i)
		streams, errs = append(streams, s), append(errs, err)
	}
	return operator.CogroupSerde(streams), errors.Join(errs...)
}

// inputTypes returns the value types of the inputs, in the order of storedSerde.
func (c Cogrouped[K, A]) inputTypes() (types []*graph.RowType) {
	for _, in := range c.inputs {
		types = append(types, in.rowType)
	}
	return types
}

// CogroupedForever is a cogroup (several streams that update one aggregate per key) with one global window per key,
// which never closes.
type CogroupedForever[K, A any] struct {
	f Forever[K, operator.Contribution[A]]
}

// Afresh returns a copy of the global window that resets the aggregate of a key each time it is emitted, so that each
// record contributes to exactly one result.
func (c CogroupedForever[K, A]) Afresh() CogroupedForever[K, A] {
	c.f.afresh = true
	return c
}

// Aggregate folds the values of each key, starting from zero(), and emits the aggregate when a trigger fires.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (c CogroupedForever[K, A]) Aggregate[_ OnDemand](name string, zero func() A, opts ...state.Option) Stream[K, A] {
	s := aggregateForever(c.f, name, cogroupFold(zero, nil), opts)
	requireFuncs(s.h.top, s.h.at.node, zero)
	return s
}

// AggregateMerged computes one running total per key from all input streams, and emits it when a trigger fires. New
// records are folded into a partial aggregate, which is merged into the total only then, so a large total is written
// less often. state.TTL is not supported.
//
// zero returns an empty aggregate; merging with it must change nothing. merge combines two partial aggregates, the
// earlier one first, and may modify and return either argument.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (c CogroupedForever[K, A]) AggregateMerged[_ OnDemand](
	name string, zero func() A, merge func(A, A) A, opts ...state.Option,
) Stream[K, A] {
	s := aggregateForeverMerged(c.f, name, cogroupFold(zero, merge), opts)
	requireFuncs(s.h.top, s.h.at.node, zero, merge)
	return s
}
