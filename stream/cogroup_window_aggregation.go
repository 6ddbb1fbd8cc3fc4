package stream

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/state"
)

// CogroupedWindows is a cogroup (several streams that update one aggregate per key) with tumbling, hopping or calendar
// windows, ready to be aggregated.
type CogroupedWindows[K, A any] struct {
	cogroup Cogrouped[K, A]
	w       Windowed[K, operator.Contribution[A]]
}

// Aggregate folds the values of each key and window, starting from zero(), in the state store called name.
func (c CogroupedWindows[K, A]) Aggregate[_ OnDemand](name string, zero func() A, opts ...state.Option) WindowedTable[K, A] {
	t := aggregateWindows(c.w, graph.OpAggregate, name, cogroupFold(zero, nil), nil, opts)
	requireFuncs(c.w.h.top, t.out.node, zero)
	return t
}

// AggregateMerged computes one aggregate per key and window from all input streams. Where possible, overlapping
// (hopping) windows share partial aggregates, so that each record is folded only once; [Windowed.AggregateMerged] lists
// the conditions.
//
// zero returns an empty aggregate; merging with it must change nothing. merge combines two partial aggregates, the
// earlier one first, and may modify and return either argument.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (c CogroupedWindows[K, A]) AggregateMerged[_ OnDemand](
	name string, zero func() A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := aggregateWindows(c.w, graph.OpAggregate, name, cogroupFold(zero, merge), operator.Sliced[K, operator.Contribution[A], A], opts)
	requireFuncs(c.w.h.top, t.out.node, zero, merge)
	return t
}

// Late returns the records of input g that arrived after all their windows had closed. g must be a stream that was used
// with Cogroup or With.
func (c CogroupedWindows[K, A]) Late[V any](g Grouped[K, V]) Stream[K, V] {
	return lateOf(c.cogroup, lateStream(c.w.h, c.w.late), g)
}

// CogroupedSessions is a cogroup (several streams that update one aggregate per key) with session windows, ready to be
// aggregated.
type CogroupedSessions[K, A any] struct {
	cogroup Cogrouped[K, A]
	s       Sessions[K, operator.Contribution[A]]
}

// Aggregate folds the values of each session, starting from zero(). When a record bridges two sessions, merge combines
// their aggregates, with the earlier session as its first argument. All functions may modify their arguments.
//
// The aggregation keeps its state in the state store called name, which opts configure.
func (c CogroupedSessions[K, A]) Aggregate[_ OnDemand](
	name string, zero func() A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := aggregateSessions(c.s, graph.OpAggregate, name, cogroupFold(zero, merge), opts)
	requireFuncs(c.s.h.top, t.out.node, zero, merge)
	return t
}

// Late returns the records of input g that arrived after their session had closed. g must be a stream that was used
// with Cogroup or With.
func (c CogroupedSessions[K, A]) Late[V any](g Grouped[K, V]) Stream[K, V] {
	return lateOf(c.cogroup, lateStream(c.s.h, c.s.late), g)
}

// lateOf filters the late records of a cogroup down to those from input g.
func lateOf[K, V, A any](c Cogrouped[K, A], late Stream[K, operator.Contribution[A]], g Grouped[K, V]) Stream[K, V] {
	input := -1
	for i, in := range c.inputs {
		if in.at == any(g.from.at) {
			input = i
		}
	}
	h := addStateless(late.h, graph.OpLateOf, nil, func(_ int32, _ *flow.Policy, next flow.Push[K, V]) flow.Push[K, operator.Contribution[A]] {
		return operator.Contributed[K, V, A](input, next)
	})
	if input < 0 {
		c.top.graph.Fail(h.at.node, errNotCogrouped)
		return Stream[K, V]{h}
	}
	h.at.node.Attr = g.from.at.node.Attr
	return Stream[K, V]{h}
}
