package stream

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/state"
)

// A Table is the latest value of every key, changing over time. What is made of
// a table by Filter, Map and joins is a table too. It has no store of its own, but
// is computed from rows when it is looked into and when they change: the functions
// given to those operators must give the same result for the same row. They get
// their own copy of its value.
type Table[K, V any] struct {
	h   handle[K, V]
	out *tableOutlets[K, V]
}

// tableOutlets are the streams that come out of a table, and how it is looked
// into. The streams are made when they are first asked for.
type tableOutlets[K, V any] struct {
	node    *graph.Node
	updates *outlet[K, V]
	final   *outlet[K, V]

	changes *outlet[K, operator.Change[V]] // all that happens to rows, at once
	view    tableView[K, V]                // nil for windows
	roots   []*graph.Node                  // the operators whose stores hold the rows
	attach  func()                         // lets changes come, of a table without a store; nil once they do
	stay    func() int64                   // for how long after its window's end a row is there, ms; nil if it leaves with a tombstone only
	open    func() int64                   // for how long after the time of a row it may change, ms; nil if that has no end
	looked  bool                           // of windows: ByWindow looks into them
}

// A tableView lets other operators of a task look into a table.
type tableView[K, V any] func(t *flow.Task, s operator.Sight) operator.View[K, V]

// listen is the outlet of changes, for somebody who hears them.
func (o *tableOutlets[K, V]) listen() *outlet[K, operator.Change[V]] {
	if attach := o.attach; attach != nil {
		o.attach = nil
		attach()
	}
	return o.changes
}

// stored are the outlets of an operator that keeps a table in its store.
func stored[K, V any](top *Topology, n *graph.Node) *tableOutlets[K, V] {
	n.Codec, n.Layout = codecOf[K, V](top), state.RowsByKey(n.Store.TTL)
	return &tableOutlets[K, V]{
		node: n, changes: &outlet[K, operator.Change[V]]{node: n}, roots: []*graph.Node{n},
		view: func(t *flow.Task, s operator.Sight) operator.View[K, V] { return operator.Provided[K, V](t, n.ID, s) },
	}
}

// build makes what is downstream of a table with a store.
func (o *tableOutlets[K, V]) build(t *flow.Task) (flow.Push[K, V], flow.Push[K, operator.Change[V]], error) {
	updates, err := buildOr(o.updates, t)
	if err != nil || len(o.changes.next) == 0 {
		return updates, nil, err
	}
	changes, err := o.changes.build(t)
	return updates, changes, err
}

// stream returns one of the outlets, after making it if it is new.
func (o *tableOutlets[K, V]) stream(top *Topology, at **outlet[K, V], op string, windowed, fromUpdates bool, hold int64) Stream[K, V] {
	if *at == nil {
		n := top.graph.Add(graph.Output, op, "", o.node)
		n.Windowed, n.WindowLost, n.FromUpdates, n.Hold = windowed, windowed, fromUpdates, hold
		*at = &outlet[K, V]{node: n, borrowed: func() deepcopy.Func[V] { return rowCopier[V](top, o.node) }}
	}
	return Stream[K, V]{handle[K, V]{top: top, at: *at}}
}

// Table reads t as the latest value of every key, by offset (by timestamp: see
// Stream.Newest); tombstones delete.
// Records without a key are dropped and counted. The rows are kept in a store that
// is called as the topic is. A topic has one table, however often it is asked for;
// Build rejects a later call with other serdes, Timestamps or options.
func (top *Topology) Table[K, V any](t Topic[K, V], opts ...SourceOption) Table[K, V] {
	old, ok := top.tables[t.Name].(*tableOutlets[K, V])
	if !ok {
		table := toTable(top.Stream(t, opts...).h, "table", t.Name, nil)
		top.tables[t.Name] = table.out
		d := declare(t, top.streams[t.Name][0].settings, opts)
		d.node, top.firsts[table.out.node] = table.out.node, d
		return table
	}
	first := top.firsts[old.node]
	top.checkSameTable("table", t.Name, first, declare(t, first.settings, opts))
	return Table[K, V]{h: handle[K, V]{top: top}, out: old}
}

// ToTable keeps the latest value of every key in the store called name;
// tombstones delete.
func (s Stream[K, V]) ToTable[_ OnDemand](name string, opts ...state.Option) Table[K, V] {
	return toTable(s.h, "to-table", name, opts)
}

func toTable[K, V any](s handle[K, V], op, name string, opts []state.Option) Table[K, V] {
	top := s.top
	n := stateful[K, V](top, op, name, keyValue, "", s.at.node, opts)
	out := stored[K, V](top, n)
	attach(s.at, n, func(t *flow.Task) (flow.Push[K, V], error) {
		sp, err := spec[K, V](top, t, n, operator.Fold[V, V]{})
		if err != nil {
			return nil, err
		}
		if sp.Updates, sp.Changes, err = out.build(t); err != nil {
			return nil, err
		}
		return operator.Table(t, sp)
	})
	n.Use() // a table is of use by itself: its store can be read
	return Table[K, V]{h: handle[K, V]{top: top}, out: out}
}

// Updates emits rows as they change, the latest of each at every commit, and a
// tombstone for a row that is deleted. A row that is at the commit what it was at
// the last one is not emitted. Record.Time is that of the latest record that went
// into the row.
//
// With [Every], each row is emitted at most once in a while.
func (t Table[K, V]) Updates[_ OnDemand](opts ...UpdateOption) Stream[K, V] {
	s := t.updates()
	for _, o := range opts {
		s = limited(s, o)
	}
	return s
}

func (t Table[K, V]) updates() Stream[K, V] {
	if t.out.isStored() || t.out.updates != nil {
		return t.out.stream(t.h.top, &t.out.updates, "updates", false, true, 0)
	}
	top := t.h.top
	n := top.graph.Add(graph.Stateless, "updates", "", t.out.node)
	s := (&tableOutlets[K, V]{node: n}).stream(top, &t.out.updates, "updates", false, true, 0)
	attach(t.out.listen(), n, func(task *flow.Task) (flow.Push[K, operator.Change[V]], error) {
		next, err := s.h.at.build(task)
		if err != nil {
			return nil, err
		}
		key, err := serdeOf[K](top)
		value, _ := valueSerdeOf[V](top) // what cannot be encoded has always changed
		return operator.Updates(task, operator.UpdatesSpec[K, V]{
			Node: int32(n.ID), Policy: n.Policy, Key: key, Value: value, Next: next,
		}), err
	})
	return s
}

// isStored reports whether the rows are in a store of the table's own.
func (o *tableOutlets[K, V]) isStored() bool { return len(o.roots) == 1 && o.roots[0] == o.node }
