package stream

import (
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

// Filter keeps the rows for which keep returns true. A row that stops matching is deleted from the result.
func (t Table[K, V]) Filter[_ OnDemand](keep func(V) bool) Table[K, V] {
	return filterTable(t, keep, ofRow[K](keep))
}

// FilterRecord keeps the rows for which keep returns true. keep receives the whole [Record], including its key,
// timestamp and headers. A row that stops matching is deleted from the result.
func (t Table[K, V]) FilterRecord[_ OnDemand](keep func(Record[K, V]) bool) Table[K, V] {
	return filterTable(t, keep, ofRecord(keep))
}

// ofRow adapts a function over values to table rows.
func ofRow[K, V, U any](f func(V) U) func(operator.KeyedEntry[K, V]) U {
	return func(r operator.KeyedEntry[K, V]) U { return f(r.Value) }
}

// ofRecord adapts a function over records to table rows.
func ofRecord[K, V, U any](f func(Record[K, V]) U) func(operator.KeyedEntry[K, V]) U {
	return func(r operator.KeyedEntry[K, V]) U { return f(rowRecord(r)) }
}

// rowRecord converts a row to a Record. Origin and Window stay zero, so that the result does not depend on which record
// triggered the read.
func rowRecord[K, V any](r operator.KeyedEntry[K, V]) Record[K, V] {
	return Record[K, V]{Key: r.Key, Value: r.Value, Time: time.UnixMilli(r.Time).UTC(), Headers: r.Headers}
}

func filterTable[K, V any](t Table[K, V], user any, keep func(operator.KeyedEntry[K, V]) bool) Table[K, V] {
	view := t.out.view
	return derivedTable(t, graph.OpFilterTable, user,
		func(n *graph.Node, next flow.Push[K, operator.Change[V]]) flow.Push[K, operator.Change[V]] {
			return operator.FilterChanges(int32(n.ID), n.Policy, keep, next)
		},
		func(n *graph.Node, task *flow.Env, s operator.Visibility) operator.View[K, V] {
			return operator.FilterView(int32(n.ID), n.Policy, keep, view(task, s))
		})
}

// Map returns a table in which each value is replaced by the result of f. f must be deterministic.
func (t Table[K, V]) Map[U any](f func(V) U) Table[K, U] {
	return mapTable(t, f, ofRow[K](f))
}

// MapRecord returns a table in which each value is replaced by the result of f. f must be deterministic, and receives
// the whole [Record], including its key, timestamp and headers.
func (t Table[K, V]) MapRecord[U any](f func(Record[K, V]) U) Table[K, U] {
	return mapTable(t, f, ofRecord(f))
}

func mapTable[K, V, U any](t Table[K, V], user any, f func(operator.KeyedEntry[K, V]) U) Table[K, U] {
	view := t.out.view
	return derivedTable(t, graph.OpMapTable, user,
		func(n *graph.Node, next flow.Push[K, operator.Change[U]]) flow.Push[K, operator.Change[V]] {
			return operator.MapChanges(int32(n.ID), n.Policy, f, next)
		},
		func(n *graph.Node, task *flow.Env, s operator.Visibility) operator.View[K, U] {
			return operator.MapView(int32(n.ID), n.Policy, f, view(task, s))
		})
}

// derivedTable adds a table without a store that is computed from t by the user function f. It subscribes to the
// changes of t only if its own changes have a subscriber.
func derivedTable[K, V, U any](
	t Table[K, V], op *graph.Operation, f any,
	changes func(n *graph.Node, next flow.Push[K, operator.Change[U]]) flow.Push[K, operator.Change[V]],
	view func(n *graph.Node, task *flow.Env, s operator.Visibility) operator.View[K, U],
) Table[K, U] {
	top := t.h.top
	n := top.graph.Add(graph.Stateless, op, "", t.out.node)
	requireFuncs(top, n, f)
	out := &tableOutlets[K, U]{
		node: n, changes: &outlet[K, operator.Change[U]]{node: n}, roots: t.out.roots, retention: t.out.retention, mutableFor: t.out.mutableFor,
		view: func(task *flow.Env, s operator.Visibility) operator.View[K, U] { return view(n, task, s) },
	}
	out.attach = func() {
		attach(t.out.subscribe(), n, func(task *flow.Env) (flow.Push[K, operator.Change[V]], error) {
			next, err := out.changes.build(task)
			return changes(n, next), err
		})
	}
	return Table[K, U]{h: handle[K, U]{top: top}, out: out}
}
