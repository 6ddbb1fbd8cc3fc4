package stream

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

var errSharedRows = errors.New("both tables are made of the same rows: make one of them a table of its own, with Updates and ToTable")

// Join pairs rows with equal keys. The result has a row where both tables have
// one; its time is the later of theirs, its headers are the left row's. It has no
// store, and changes at once when either table does.
//
// Both tables must be partitioned alike; Run checks that their topics have equal
// numbers of partitions, and names each topic's number if they do not.
func (t Table[K, V]) Join[V2, R any](other Table[K, V2], f func(V, V2) R) Table[K, R] {
	return joinTables(t, other, "join-tables", f, operator.Joiner[V, V2, R]{Pair: f})
}

// LeftJoin is Join that keeps rows without a match, with nil.
func (t Table[K, V]) LeftJoin[V2, R any](other Table[K, V2], f func(V, *V2) R) Table[K, R] {
	return joinTables(t, other, "left-join-tables", f, operator.Joiner[V, V2, R]{
		Pair: func(l V, r V2) R { return f(l, &r) },
		Left: func(l V) R { return f(l, nil) },
	})
}

// OuterJoin is LeftJoin on both sides.
func (t Table[K, V]) OuterJoin[V2, R any](other Table[K, V2], f func(*V, *V2) R) Table[K, R] {
	return joinTables(t, other, "outer-join-tables", f, operator.Joiner[V, V2, R]{
		Pair:  func(l V, r V2) R { return f(&l, &r) },
		Left:  func(l V) R { return f(&l, nil) },
		Right: func(r V2) R { return f(nil, &r) },
	})
}

func joinTables[K, L, R, O any](
	left Table[K, L], right Table[K, R], op string, user any, f operator.Joiner[L, R, O],
) Table[K, O] {
	top := left.h.top
	parents := []*graph.Node{left.out.node}
	if right.h.top == top {
		parents = append(parents, right.out.node)
	}
	n := top.graph.Add(graph.Stateless, op, "", parents...)
	n.LooksUp = true
	given(top, n, user)
	switch shared := func(r *graph.Node) bool { return slices.Contains(right.out.roots, r) }; {
	case right.h.top != top:
		top.graph.Fail(n, errOtherTopology)
	case slices.ContainsFunc(left.out.roots, shared):
		top.graph.Fail(n, errSharedRows)
	}
	n.Check = func(*graph.Node) error {
		l, r := left.out.stays(), right.out.stays()
		if f.Left != nil && r < l || f.Right != nil && l < r {
			return errRowsGone
		}
		return nil
	}
	out := &tableOutlets[K, O]{
		node: n, changes: &outlet[K, operator.Change[O]]{node: n}, roots: append(slices.Clone(left.out.roots), right.out.roots...),
	}
	if left.out.stay != nil || right.out.stay != nil {
		out.stay = func() int64 { return min(left.out.stays(), right.out.stays()) }
	}
	if left.out.open != nil && right.out.open != nil {
		out.open = func() int64 { return max(left.out.open(), right.out.open()) }
	}
	open := func(t *flow.Task, s operator.Sight) (*operator.TableJoin[K, L, R, O], error) {
		key, err := serdeOf[K](top)
		j := &operator.TableJoin[K, L, R, O]{
			Node: int32(n.ID), Policy: n.Policy, Key: key, Left: left.out.view(t, s), Right: right.out.view(t, s), Joiner: f,
		}
		return j.Open(), err
	}
	out.view = func(t *flow.Task, s operator.Sight) operator.View[K, O] {
		j, err := open(t, s)
		if err != nil {
			return func(c *flow.Context, _ K, _ []byte) operator.Entry[O] {
				c.Fail(err)
				return operator.Entry[O]{}
			}
		}
		return j.View
	}
	out.attach = func() { attachBoth(n, left.out, right.out, out, open) }
	return Table[K, O]{h: handle[K, O]{top: top}, out: out}
}

// attachBoth lets a join hear of the changes of both its tables.
func attachBoth[K, L, R, O any](
	n *graph.Node, left *tableOutlets[K, L], right *tableOutlets[K, R], out *tableOutlets[K, O],
	open func(t *flow.Task, s operator.Sight) (*operator.TableJoin[K, L, R, O], error),
) {
	build := func(t *flow.Task) (*operator.TableJoin[K, L, R, O], error) {
		j, err := open(t, operator.Told)
		if err == nil {
			j.Next, err = out.changes.build(t)
		}
		return j, err
	}
	attachInput(left.listen(), n, build, func(j *operator.TableJoin[K, L, R, O]) flow.Push[K, operator.Change[L]] { return j.PushLeft })
	attachInput(right.listen(), n, build, func(j *operator.TableJoin[K, L, R, O]) flow.Push[K, operator.Change[R]] { return j.PushRight })
}
