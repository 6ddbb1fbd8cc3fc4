package stream

import (
	"errors"

	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// A CogroupedSliding is several grouped streams that windows slide over.
type CogroupedSliding[K, A any] struct {
	of Cogrouped[K, A]
	s  Sliding[K, operator.Share[A]]
}

// Aggregate folds the values of every key and window, in the order of time, into an A
// that starts as zero(). The values are kept, and so are which streams they are of: one
// more or less of those makes another store. See Sliding.Aggregate for what it costs;
// where an aggregate can be merged, AggregateMerged costs far less.
func (c CogroupedSliding[K, A]) Aggregate[_ OnDemand](name string, zero func() A, opts ...state.Option) WindowedTable[K, A] {
	t := inSlidingValues(c.s, name, sharedFold(zero, nil), c.of.kept, opts)
	given(c.s.h.top, t.out.node, zero)
	return t
}

// AggregateMerged is Aggregate for aggregates that can be merged: see
// Sliding.AggregateMerged.
func (c CogroupedSliding[K, A]) AggregateMerged[_ OnDemand](
	name string, zero func() A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := inParts(c.s.parts, "aggregate", name, sharedFold(zero, merge), operator.Sliding[K, operator.Share[A], A], opts)
	given(c.s.h.top, t.out.node, zero, merge)
	return t
}

// Late is the stream of one input's records that came too late for all windows that
// could hold them: g is what Cogroup or With was given.
func (c CogroupedSliding[K, A]) Late[V any](g Grouped[K, V]) Stream[K, V] {
	return lateOf(c.of, lateStream(c.s.h, c.s.late), g)
}

// A CogroupedCumulative is several grouped streams cut into windows that grow step by
// step.
type CogroupedCumulative[K, A any] struct {
	of Cogrouped[K, A]
	w  Cumulative[K, operator.Share[A]]
}

// Aggregate folds the values of every key and window into an A that starts as zero().
// Some values wait in state, with which streams they are of: one more or less of those
// makes another store. See Cumulative.Aggregate.
func (c CogroupedCumulative[K, A]) Aggregate[_ OnDemand](name string, zero func() A, opts ...state.Option) WindowedTable[K, A] {
	t := inGrowingValues(c.w, name, sharedFold(zero, nil), c.of.kept, opts)
	given(c.w.h.top, t.out.node, zero)
	return t
}

// AggregateMerged is Aggregate for aggregates that can be merged: see
// Cumulative.AggregateMerged.
func (c CogroupedCumulative[K, A]) AggregateMerged[_ OnDemand](
	name string, zero func() A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := inParts(c.w.parts, "aggregate", name, sharedFold(zero, merge), operator.Growing[K, operator.Share[A], A], opts)
	given(c.w.h.top, t.out.node, zero, merge)
	return t
}

// Late is the stream of one input's records that came after the whole window had
// closed: g is what Cogroup or With was given.
func (c CogroupedCumulative[K, A]) Late[V any](g Grouped[K, V]) Stream[K, V] {
	return lateOf(c.of, lateStream(c.w.h, c.w.late), g)
}

// kept encodes what records of all streams add, for windows that keep values.
func (c Cogrouped[K, A]) kept() (serde.Serde[operator.Share[A]], error) {
	var streams []serde.Serde[operator.Share[A]]
	var errs []error
	for i, in := range c.inputs {
		s, err := in.keep(i)
		streams, errs = append(streams, s), append(errs, err)
	}
	return operator.Shares(streams), errors.Join(errs...)
}

// A CogroupedForever is several grouped streams in one window for each key that never
// closes.
type CogroupedForever[K, A any] struct{ f Forever[K, operator.Share[A]] }

// Afresh lets each key begin anew after a result: see Forever.Afresh.
func (c CogroupedForever[K, A]) Afresh() CogroupedForever[K, A] {
	c.f.afresh = true
	return c
}

// Aggregate folds the values of every key into an A that starts as zero().
func (c CogroupedForever[K, A]) Aggregate[_ OnDemand](name string, zero func() A, opts ...state.Option) Stream[K, A] {
	s := triggered(c.f, name, sharedFold(zero, nil), opts)
	given(s.h.top, s.h.at.node, zero)
	return s
}

// AggregateMerged is Aggregate for aggregates that can be merged: see
// Forever.AggregateMerged.
func (c CogroupedForever[K, A]) AggregateMerged[_ OnDemand](
	name string, zero func() A, merge func(A, A) A, opts ...state.Option,
) Stream[K, A] {
	s := triggeredMerged(c.f, name, sharedFold(zero, merge), opts)
	given(s.h.top, s.h.at.node, zero, merge)
	return s
}
