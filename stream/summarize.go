package stream

import (
	"errors"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/state"
)

var errNoInverse = errors.New("rows change and leave their groups, and this aggregate cannot take a value out again: " +
	"of package aggregate, Count, Sum and Average can")

// Summarize folds the values of every key by a ready aggregate, as aggregate.Sum, or
// by several: see aggregate.All.
func (g Grouped[K, V]) Summarize[A any](name string, a aggregate.Aggregate[V, A], opts ...state.Option) Table[K, A] {
	t := aggregated(g.from, "aggregate", name, summary(a, nil), opts)
	usable(g.from.top, t.out.node, a)
	return t
}

// Summarize folds the values of every key and window by a ready aggregate, or by
// several. Where windows overlap it is as fast as AggregateMerged.
func (w Windowed[K, V]) Summarize[A any](name string, a aggregate.Aggregate[V, A], opts ...state.Option) WindowedTable[K, A] {
	t := inWindows(w, "aggregate", name, summary(a, a.Merge), operator.Sliced[K, V, A], opts)
	usable(w.h.top, t.out.node, a)
	return t
}

// Summarize folds the values of every session by a ready aggregate, or by several.
func (s Sessions[K, V]) Summarize[A any](name string, a aggregate.Aggregate[V, A], opts ...state.Option) WindowedTable[K, A] {
	t := inSessions(s, "aggregate", name, summary(a, a.Join), opts)
	usable(s.h.top, t.out.node, a)
	return t
}

// Summarize folds the values of every key and window by a ready aggregate, or by
// several, in the order of time. It is as fast as AggregateMerged.
func (s Sliding[K, V]) Summarize[A any](name string, a aggregate.Aggregate[V, A], opts ...state.Option) WindowedTable[K, A] {
	t := inParts(s.parts, "aggregate", name, summary(a, a.Merge), operator.Sliding[K, V, A], opts)
	usable(s.h.top, t.out.node, a)
	return t
}

// Summarize folds the values of every key and window by a ready aggregate, or by
// several.
func (w Cumulative[K, V]) Summarize[A any](name string, a aggregate.Aggregate[V, A], opts ...state.Option) WindowedTable[K, A] {
	t := inParts(w.parts, "aggregate", name, summary(a, a.Merge), operator.Growing[K, V, A], opts)
	usable(w.h.top, t.out.node, a)
	return t
}

// Summarize folds the values of every key by a ready aggregate, or by several.
func (f Forever[K, V]) Summarize[A any](name string, a aggregate.Aggregate[V, A], opts ...state.Option) Stream[K, A] {
	s := triggered(f, name, summary(a, nil), opts)
	usable(s.h.top, s.h.at.node, a)
	return s
}

// Summarize folds the rows of every group by a ready aggregate that can take values
// out again, or by several such.
func (g GroupedTable[K, V]) Summarize[A any](name string, a aggregate.Aggregate[V, A], opts ...state.Option) Table[K, A] {
	t := aggregatedTable(g, "aggregate-table", name, operator.Regrouping[V, A]{Update: a.Update}, opts)
	usable(g.from.top, t.out.node, a)
	if a.Err() == nil && !a.Inverse() {
		g.from.top.graph.Fail(t.out.node, errNoInverse)
	}
	return t
}

func empty[A any]() (a A) { return a }

// summary is a ready aggregate as operators have it.
func summary[V, A any](a aggregate.Aggregate[V, A], merge func(A, A) A) operator.Fold[V, A] {
	return operator.Fold[V, A]{
		Add:   func(sum A, v V, ms int64, _ bool) A { return a.Add(sum, v, ms) },
		Merge: merge,
		Zero:  empty[A],
	}
}

// usable notes it as a mistake if an aggregate is none.
func usable[V, A any](top *Topology, n *graph.Node, a aggregate.Aggregate[V, A]) {
	if err := a.Err(); err != nil {
		top.graph.Fail(n, err)
	}
}
