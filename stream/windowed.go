package stream

import (
	"reflect"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A Windowed is a grouped stream cut into fixed windows.
type Windowed[K, V any] struct {
	h    handle[K, V]
	w    window.Fixed
	late *lateOutlet[K, V]
}

// A lateOutlet is where late records leave. The first aggregation of the
// windows feeds it.
type lateOutlet[K, V any] struct {
	out  *outlet[K, V]
	node *graph.Node // the aggregation that feeds it
}

// Count counts the records of every key and window.
func (w Windowed[K, V]) Count[_ OnDemand](name string, opts ...state.Option) WindowedTable[K, int64] {
	return inWindows(w, "count", name, countOf[V](), operator.Sliced[K, V, int64], opts)
}

// Reduce combines the values of every key and window.
func (w Windowed[K, V]) Reduce[_ OnDemand](name string, f func(V, V) V, opts ...state.Option) WindowedTable[K, V] {
	t := inWindows(w, "reduce", name, reduceOf(f), nil, opts)
	given(w.h.top, t.out.node, f)
	return t
}

// Aggregate folds the values of every key and window into an A that starts as
// zero(). add may change its argument and return it.
func (w Windowed[K, V]) Aggregate[A any](name string, zero func() A, add func(A, V) A, opts ...state.Option) WindowedTable[K, A] {
	t := inWindows(w, "aggregate", name, aggregateOf(zero, add, nil), nil, opts)
	given(w.h.top, t.out.node, zero, add)
	return t
}

// AggregateMerged is Aggregate for aggregates that can be merged: for windows that
// overlap, each record is then folded once, and not once for every window that
// holds it, where only final results are wanted and the windows' size is a
// multiple of their advance. merge joins what was folded from two stretches of a
// window, the earlier one first, so that records of different stretches are not
// seen in the order in which they came; merging with zero() must change nothing.
// It may change and return either argument.
func (w Windowed[K, V]) AggregateMerged[A any](
	name string, zero func() A, add func(A, V) A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := inWindows(w, "aggregate", name, aggregateOf(zero, add, merge), operator.Sliced[K, V, A], opts)
	given(w.h.top, t.out.node, zero, add, merge)
	return t
}

// Late is the stream of records that arrived after all their windows closed,
// under the grouping's key. A record that missed only some of its windows was
// counted in the others and is not in it.
func (w Windowed[K, V]) Late[_ OnDemand]() Stream[K, V] { return lateStream(w.h, w.late) }

// windows is what windows of all kinds say of themselves.
type windows[W any] interface {
	Grace(time.Duration) W
	GraceMs() int64
	Validate() error
	String() string
}

// statefulIn is stateful for an aggregation over windows. Their grace may change, and the store stays the same.
func statefulIn[K, A any, W windows[W]](
	top *Topology, w W, op, name, kind string, parent *graph.Node, opts []state.Option,
) *graph.Node {
	n := stateful[K, A](top, op, name, kind, w.Grace(0).String(), parent, opts)
	n.Window, n.Grace = w.String(), w.GraceMs()
	if err := w.Validate(); err != nil {
		top.graph.Fail(n, err)
	}
	return n
}

// opener makes the operator of an aggregation over windows, for one task.
type opener[K, V, A any] func(*flow.Task, operator.Spec[K, V, A], window.Fixed) (flow.Push[K, V], error)

// inWindows adds an aggregation over windows. sliced makes it for windows kept by
// slices, where the aggregate can be merged; it is nil elsewhere, so that programs
// are not compiled with what they cannot use.
func inWindows[K, V, A any](
	w Windowed[K, V], op, name string, fold operator.Fold[V, A], sliced opener[K, V, A], opts []state.Option,
) WindowedTable[K, A] {
	n := statefulIn[K, A](w.h.top, w.w, op, name, "window", w.h.at.node, opts)
	n.Layout = state.RowsByWindow(w.w)
	whole := n.Store.Window
	table := windowedTable(w.h, n, w.late, fold, w.w.GraceMs(), func(t *flow.Task, s operator.Spec[K, V, A]) (flow.Push[K, V], error) {
		if strings.HasSuffix(s.Descriptor.Window, state.BySlices) {
			return sliced(t, s, w.w)
		}
		return operator.Windowed(t, s, w.w)
	})
	table.cut.fixed = &w.w
	check := n.Check
	n.Check = func(n *graph.Node) error {
		if sliced != nil && state.Sliceable(w.w) && table.out.updates == nil && !table.out.looked && table.out.final != nil {
			n.Store.Window = whole + state.BySlices
		}
		return check(n)
	}
	return table
}

// windowedTable hangs an aggregation over windows below h. hold is how far its
// final results are behind its input.
func windowedTable[K, V, A any](
	h handle[K, V], n *graph.Node, late *lateOutlet[K, V], fold operator.Fold[V, A], hold int64,
	open func(*flow.Task, operator.Spec[K, V, A]) (flow.Push[K, V], error),
) WindowedTable[K, A] {
	top := h.top
	first := late.node == nil
	if first {
		late.node = n
		if late.out != nil {
			late.out.node.Parents = append(late.out.node.Parents, n)
		}
	}
	n.Row, n.Codec = reflect.TypeFor[A](), codecOf[K, A](top)
	n.Unused = "nothing reads the results: follow it with Final or Updates, and To"
	out := &tableOutlets[K, A]{node: n, changes: &outlet[K, operator.Change[A]]{node: n}}
	attach(h.at, n, func(t *flow.Task) (flow.Push[K, V], error) {
		s, err := spec[K, V, A](top, t, n, fold)
		if err != nil {
			return nil, err
		}
		if s.Updates, err = buildOr(out.updates, t); err != nil {
			return nil, err
		}
		if s.Final, err = buildOr(out.final, t); err != nil {
			return nil, err
		}
		if len(out.changes.next) > 0 {
			if s.Changes, err = out.changes.build(t); err != nil {
				return nil, err
			}
		}
		if first {
			if s.Late, err = buildOr(late.out, t); err != nil {
				return nil, err
			}
		}
		return open(t, s)
	})
	return WindowedTable[K, A]{h: handle[K, A]{top: top}, out: out, hold: hold}
}

// lateStream returns the stream of late records, after making it if it is new.
func lateStream[K, V any](h handle[K, V], late *lateOutlet[K, V]) Stream[K, V] {
	if late.out == nil {
		n := h.top.graph.Add(graph.Output, "late", "", h.at.node)
		late.out = &outlet[K, V]{node: n, borrowed: operator.ArgumentCopier[V]} // a count does not own its input
		n.Check = func(n *graph.Node) error {
			if late.node == nil {
				return errNothingLate
			}
			return nil
		}
	}
	return Stream[K, V]{handle[K, V]{top: h.top, at: late.out}}
}

// A WindowedTable is the latest value of every key and window.
type WindowedTable[K, V any] struct {
	h    handle[K, V]
	out  *tableOutlets[K, V]
	hold int64
	cut  cut
}

// Final emits one record for each key and window, when the window closes: at
// watermark >= end + grace, and for a session at watermark > last + gap +
// grace. Record.Time is the window's last millisecond; for a session, the time
// of its last record. Closing does not wait for another record of the key.
func (t WindowedTable[K, V]) Final[_ OnDemand]() Stream[K, V] {
	return t.out.stream(t.h.top, &t.out.final, "final", true, false, t.hold)
}

// Updates emits rows as they change, the latest of each at every commit. A
// session that changed its bounds leaves a tombstone for its old window.
// Record.Time is that of the latest record in it.
func (t WindowedTable[K, V]) Updates[_ OnDemand]() Stream[K, V] {
	return t.out.stream(t.h.top, &t.out.updates, "updates", true, true, 0)
}
