package stream

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/state"
)

// A CogroupedWindows is several grouped streams cut into fixed windows.
type CogroupedWindows[K, A any] struct {
	of Cogrouped[K, A]
	w  Windowed[K, operator.Share[A]]
}

// Aggregate folds the values of every key and window into an A that starts as
// zero().
func (c CogroupedWindows[K, A]) Aggregate[_ OnDemand](name string, zero func() A, opts ...state.Option) WindowedTable[K, A] {
	t := inWindows(c.w, "aggregate", name, sharedFold(zero, nil), nil, opts)
	given(c.w.h.top, t.out.node, zero)
	return t
}

// AggregateMerged is Aggregate for aggregates that can be merged: see
// Windowed.AggregateMerged.
func (c CogroupedWindows[K, A]) AggregateMerged[_ OnDemand](
	name string, zero func() A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := inWindows(c.w, "aggregate", name, sharedFold(zero, merge), operator.Sliced[K, operator.Share[A], A], opts)
	given(c.w.h.top, t.out.node, zero, merge)
	return t
}

// Late is the stream of one input's records that arrived after all their windows
// closed: g is what Cogroup or With was given.
func (c CogroupedWindows[K, A]) Late[V any](g Grouped[K, V]) Stream[K, V] {
	return lateOf(c.of, lateStream(c.w.h, c.w.late), g)
}

// A CogroupedSessions is several grouped streams cut into sessions.
type CogroupedSessions[K, A any] struct {
	of Cogrouped[K, A]
	s  Sessions[K, operator.Share[A]]
}

// Aggregate folds the values of every session into an A that starts as zero();
// merge joins two sessions that a record has bridged, the earlier one first.
// All functions may change their arguments.
func (c CogroupedSessions[K, A]) Aggregate[_ OnDemand](
	name string, zero func() A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := inSessions(c.s, "aggregate", name, sharedFold(zero, merge), opts)
	given(c.s.h.top, t.out.node, zero, merge)
	return t
}

// Late is the stream of one input's records that arrived after their session
// closed: g is what Cogroup or With was given.
func (c CogroupedSessions[K, A]) Late[V any](g Grouped[K, V]) Stream[K, V] {
	return lateOf(c.of, lateStream(c.s.h, c.s.late), g)
}

// lateOf is the part of the late records that came from one input.
func lateOf[K, V, A any](c Cogrouped[K, A], late Stream[K, operator.Share[A]], g Grouped[K, V]) Stream[K, V] {
	input := -1
	for i, in := range c.inputs {
		if in.at == any(g.from.at) {
			input = i
		}
	}
	h := derive(late.h, "late-of", nil, func(_ int32, _ *flow.Policy, next flow.Push[K, V]) flow.Push[K, operator.Share[A]] {
		return operator.Contributed[K, V, A](input, next)
	})
	if input < 0 {
		c.top.graph.Fail(h.at.node, errNotCogrouped)
		return Stream[K, V]{h}
	}
	h.at.node.Attr = g.from.at.node.Attr
	return Stream[K, V]{h}
}
