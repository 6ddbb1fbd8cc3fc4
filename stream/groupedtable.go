package stream

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

var errGroupTTL = errors.New("a group is what its rows come to, and cannot be forgotten before they are: " +
	"give the TTL to the table of the rows, as by ToTable(name, state.TTL(d))")

// errGroupOpen is errGroupTTL for rows of windows, which may change for open ms.
func errGroupOpen(ttl, open int64) error {
	return fmt.Errorf("a group is what its rows come to, and cannot be forgotten while they may change: windows take changes for %v, "+
		"and the TTL is %v", time.Duration(open)*time.Millisecond, time.Duration(ttl)*time.Millisecond)
}

// A GroupedTable is a table regrouped, ready to be aggregated. A group has a row
// in the result as long as it has rows itself.
type GroupedTable[K, V any] struct {
	from handle[K, operator.Change[V]]
	open func() int64 // see tableOutlets
}

// GroupBy regroups rows under a new key, through the repartition topic called
// name. Old and new rows travel together, so that a row can be taken out of the
// group that it was in. key must give the same result for the same row.
func (t Table[K, V]) GroupBy[K2 any](name string, key func(V) K2, opts ...TopicOption) GroupedTable[K2, V] {
	return regrouped(t, name, key, ofRow[K](key), opts)
}

// GroupByRecord is GroupBy with sight of the row's key, time and headers.
func (t Table[K, V]) GroupByRecord[K2 any](name string, key func(Record[K, V]) K2, opts ...TopicOption) GroupedTable[K2, V] {
	return regrouped(t, name, key, ofRecord(key), opts)
}

func regrouped[K, V, K2 any](
	t Table[K, V], name string, user any, key func(operator.KeyedEntry[K, V]) K2, opts []TopicOption,
) GroupedTable[K2, V] {
	top := t.h.top
	n := top.graph.Add(graph.Stateless, "regroup", "", t.out.node)
	given(top, n, user)
	out := &outlet[K2, operator.Change[V]]{node: n}
	attach(t.out.listen(), n, func(task *flow.Task) (flow.Push[K, operator.Change[V]], error) {
		next, err := out.build(task)
		if err != nil {
			return nil, err
		}
		keys, err := serdeOf[K2](top)
		return operator.Regroup(int32(n.ID), n.Policy, keys, key, next), err
	})
	h := handle[K2, operator.Change[V]]{top: top, at: out}
	return GroupedTable[K2, V]{open: t.out.open, from: repartitionAs(h, name, opts, func() (serde.Serde[operator.Change[V]], error) {
		value, err := valueSerdeOf[V](top)
		return operator.ChangeSerde[V]{Value: value}, err
	})}
}

// Count counts the rows of every group.
func (g GroupedTable[K, V]) Count[_ OnDemand](name string, opts ...state.Option) Table[K, int64] {
	return aggregatedTable(g, "count-table", name, operator.Regrouping[V, int64]{
		Zero:   func() int64 { return 0 },
		Add:    func(n int64, _ V) int64 { return n + 1 },
		Remove: func(n int64, _ V) int64 { return n - 1 },
	}, opts)
}

// Reduce combines the values of every group's rows: add is given what came before
// and the value of a row that comes, remove the value of one that leaves.
func (g GroupedTable[K, V]) Reduce[_ OnDemand](name string, add, remove func(V, V) V, opts ...state.Option) Table[K, V] {
	t := aggregatedTable(g, "reduce-table", name, operator.Regrouping[V, V]{
		First: func(v V) V { return v }, Add: add, Remove: remove,
	}, opts)
	given(g.from.top, t.out.node, add, remove)
	return t
}

// Aggregate folds rows in and, when a row changes or leaves, out again: an old row
// is removed before the new one is added. Where both are in one group, the group
// changes once. The last row of a group takes the group with it, without a call of
// remove. Functions may change the aggregate that they are given and return it.
func (g GroupedTable[K, V]) Aggregate[A any](
	name string, zero func() A, add, remove func(A, V) A, opts ...state.Option,
) Table[K, A] {
	t := aggregatedTable(g, "aggregate-table", name, operator.Regrouping[V, A]{Zero: unshared(zero), Add: add, Remove: remove}, opts)
	given(g.from.top, t.out.node, zero, add, remove)
	return t
}

func aggregatedTable[K, V, A any](
	g GroupedTable[K, V], op, name string, r operator.Regrouping[V, A], opts []state.Option,
) Table[K, A] {
	top := g.from.top
	n := stateful[K, A](top, op, name, keyValue, "", g.from.at.node, opts)
	if n.Store.TTL > 0 && g.open == nil {
		top.graph.Fail(n, errGroupTTL)
	}
	n.Unused = "nothing reads the table: follow it with Updates, and To"
	check := n.Check
	n.Check = func(n *graph.Node) error {
		value, err := valueSerdeOf[A](top)
		err = errors.Join(check(n), err)
		if ttl := n.Store.TTL; ttl > 0 && g.open != nil && g.open() > ttl {
			err = errors.Join(err, errGroupOpen(ttl, g.open()))
		}
		if err == nil {
			n.Store.Value = serde.Describe(operator.GroupSerde[A]{Value: value})
		}
		return err
	}
	n.Shown = operator.ValueIn
	out := stored[K, A](top, n)
	attach(g.from.at, n, func(t *flow.Task) (flow.Push[K, operator.Change[V]], error) {
		s, err := spec[K, operator.Change[V]](top, t, n, operator.Fold[operator.Change[V], A]{})
		if err != nil {
			return nil, err
		}
		if s.Updates, s.Changes, err = out.build(t); err != nil {
			return nil, err
		}
		r := r // tasks are opened concurrently
		if r.Rows, err = valueSerdeOf[V](top); err != nil {
			return nil, err
		}
		return operator.GroupedTable(t, s, r)
	})
	return Table[K, A]{h: handle[K, A]{top: top}, out: out}
}
