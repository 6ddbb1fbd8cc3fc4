package stream

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// ByWindow is the table of every key and window: a windowed table with all that
// tables have, as Filter, Map, joins by key and window, and GroupBy. It hears of
// each change at once. Where only final results are wanted, use t.Final instead.
//
// A row leaves the table when its window closes, without a tombstone: what was made
// of it stays as it is then, since nothing can change it any more. Who looks into the
// table finds the rows of open windows; with [KeepRows], also those that have closed.
//
// Rows are where the key without its window is placed, so that tables of one key can
// be joined without a repartition topic. State encodes keys with serde.Windowed,
// unless Topology.Use says otherwise. (It is a function since Go lets no method of a
// type return that type with another one made of its parameters.)
func ByWindow[K, V any](t WindowedTable[K, V], opts ...RowsOption) Table[window.Key[K], V] {
	top, rows, stay := t.h.top, t.out, t.hold
	rows.looked = true
	for _, o := range opts {
		rows = keepRows(t, rows, o)
		stay += o.keep.Milliseconds()
	}
	n := top.graph.Add(graph.Stateless, "by-window", "", rows.node)
	n.InnerKey = true
	n.Unused = "nothing reads the table: follow it with Updates, and To"
	if len(opts) > 1 {
		top.graph.Fail(n, errors.New("rows are kept in one store: give KeepRows once"))
	}
	top.windowKeys[reflect.TypeFor[window.Key[K]]()] = func() (any, error) {
		key, err := serdeOf[K](top)
		return serde.Windowed(key), err
	}
	out := &tableOutlets[window.Key[K], V]{
		node: n, changes: &outlet[window.Key[K], operator.Change[V]]{node: n}, roots: []*graph.Node{t.out.node},
		stay: func() int64 { return stay + behind(t.out.node) },
		open: func() int64 { return t.cut.longest() + t.hold + behind(t.out.node) },
		view: func(task *flow.Task, s operator.Sight) operator.View[window.Key[K], V] {
			key, _ := serdeOf[K](top) // the store has checked it
			return operator.ByWindowView[K, V](task, rows.node.ID, key, s)
		},
	}
	out.attach = func() {
		attach(rows.changes, n, func(task *flow.Task) (flow.Push[K, operator.Change[V]], error) {
			next, err := out.changes.build(task)
			return operator.ByWindow(next), err
		})
	}
	return Table[window.Key[K], V]{h: handle[window.Key[K], V]{top: top}, out: out}
}

// A RowsOption says for how long the rows of windows stay in a table.
type RowsOption struct {
	name string
	keep time.Duration
}

// KeepRows keeps the rows of a table of windows for d after their windows have
// closed, in the store called name, for joins that come later. The store knows those
// that have changed since it was added. d is whole milliseconds.
func KeepRows(name string, d time.Duration) RowsOption { return RowsOption{name, d} }

// keepRows adds the store of KeepRows below a windowed table.
func keepRows[K, V any](t WindowedTable[K, V], from *tableOutlets[K, V], o RowsOption) *tableOutlets[K, V] {
	top := t.h.top
	whole, longer := t.cut.grace(0), t.cut.grace(o.keep)
	n := stateful[K, V](top, "keep-rows", o.name, from.node.Store.Kind, whole.String(), from.node, nil)
	n.Row, n.Codec, n.Window, n.Layout = reflect.TypeFor[V](), codecOf[K, V](top), longer.String(), longer.layout()
	n.Grace = longer.graceMs()
	if o.keep < time.Millisecond || o.keep%time.Millisecond != 0 {
		top.graph.Fail(n, fmt.Errorf("rows are kept for %v: it must be a positive number of whole milliseconds", o.keep))
	}
	out := &tableOutlets[K, V]{node: n, changes: &outlet[K, operator.Change[V]]{node: n}}
	attach(from.changes, n, func(task *flow.Task) (flow.Push[K, operator.Change[V]], error) {
		s, err := spec[K, V, V](top, task, n, operator.Fold[V, V]{})
		if err != nil {
			return nil, err
		}
		if len(out.changes.next) > 0 {
			if s.Changes, err = out.changes.build(task); err != nil {
				return nil, err
			}
		}
		if longer.session != nil {
			return operator.KeepSessions(task, s, *longer.session)
		}
		return operator.KeepFixed(task, s, *longer.fixed)
	})
	return out
}

// A cut is what a windowed table's windows are: either is set.
type cut struct {
	fixed   *window.Fixed
	session *window.Session
}

// grace returns the windows with d more grace than they have or, if d is 0, without
// any.
func (c cut) grace(d time.Duration) cut {
	ms := func(own int64) time.Duration {
		if d == 0 {
			return 0
		}
		return time.Duration(min(own+d.Milliseconds(), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	}
	if c.session != nil {
		w := c.session.Grace(ms(c.session.GraceMs()))
		return cut{session: &w}
	}
	w := c.fixed.Grace(ms(c.fixed.GraceMs()))
	return cut{fixed: &w}
}

func (c cut) graceMs() int64 {
	if c.session != nil {
		return c.session.GraceMs()
	}
	return c.fixed.GraceMs()
}

// String describes the windows.
func (c cut) String() string {
	if c.session != nil {
		return c.session.String()
	}
	return c.fixed.String()
}

// layout is how a store has the windows' rows.
func (c cut) layout() state.Layout {
	if c.session != nil {
		return state.RowsBySession(*c.session)
	}
	return state.RowsByWindow(*c.fixed)
}

// longest is for how long windows go on after the time of a row of theirs, ms.
// Calendar windows are of several lengths.
func (c cut) longest() (ms int64) {
	switch {
	case c.session != nil:
		return 1 // it is the time of the last record
	case c.fixed == nil:
		return 0 // refused
	}
	start := c.fixed.First(0)
	for range 800 {
		ms = max(ms, c.fixed.EndOf(start)-start)
		start = c.fixed.Next(start)
	}
	return ms
}

// behind is how far the watermark of a node's input is behind its task's, ms.
func behind(n *graph.Node) int64 {
	seen := map[*graph.Node]int64{}
	var visit func(n *graph.Node) int64
	visit = func(n *graph.Node) int64 {
		if hold, ok := seen[n]; ok {
			return hold
		}
		hold := int64(0)
		for _, p := range n.Parents {
			hold = max(hold, visit(p)+p.Hold)
		}
		seen[n] = hold
		return hold
	}
	return visit(n)
}

// forever is the stay of rows that leave with a tombstone only.
const forever = math.MaxInt64

// stays is for how long after its window's end a row is in a table, ms.
func (o *tableOutlets[K, V]) stays() int64 {
	if o.stay == nil {
		return forever
	}
	return o.stay()
}

var errRowsGone = errors.New("rows of windows leave one table without a tombstone while the other one can still change, and what was " +
	"told of both could then not be taken back: keep them for as long (stream.KeepRows), or in a table of their own (Updates and ToTable)")

var errWindowsForeign = errors.New("rows of windows leave without a tombstone, and what is kept of them for the join never would: " +
	"let the table go through one of its own first, as by Updates().ToTable(name, state.TTL(d))")
