package stream

import (
	"errors"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

// JoinTable looks each record's key up in t, as t is when the record is processed;
// a record that finds no row goes nowhere. Results have the record's key, time,
// headers and window. Records without key and tombstones are dropped and counted,
// as in all joins. A change of t emits nothing.
//
// Stream and table must be partitioned alike; Run checks that their topics have
// equal numbers of partitions, and names each topic's number if they do not. Of
// the records that are there to be read, those with earlier event times are read
// first, so that a record meets the rows that are not newer than it. Windows and
// timers that follow do not wait for t, which may not have changed for long.
func (s Stream[K, V]) JoinTable[V2, R any](t Table[K, V2], f func(V, V2) R) Stream[K, R] {
	return lookup(s.h, t, "join-table", f, f, nil)
}

// LeftJoinTable is JoinTable that keeps records without a match, with nil.
func (s Stream[K, V]) LeftJoinTable[V2, R any](t Table[K, V2], f func(V, *V2) R) Stream[K, R] {
	return lookup(s.h, t, "left-join-table", f,
		func(v V, row V2) R { return f(v, &row) }, func(v V) R { return f(v, nil) })
}

func lookup[K, V, V2, R any](
	s handle[K, V], t Table[K, V2], op string, user any, pair func(V, V2) R, alone func(V) R,
) Stream[K, R] {
	top := s.top
	parents := []*graph.Node{s.at.node}
	if t.h.top == top {
		parents = append(parents, t.out.node)
	}
	n := top.graph.Add(graph.Stateless, op, "", parents...)
	n.LooksUp, n.LooksInto = true, t.out.node
	given(top, n, user)
	if t.h.top != top {
		top.graph.Fail(n, errOtherTopology)
	}
	n.Check = func(n *graph.Node) error {
		_, err := serdeOf[K](top)
		return errors.Join(keysTogether(n), err)
	}
	out := &outlet[K, R]{node: n}
	attach(s.at, n, func(task *flow.Task) (flow.Push[K, V], error) {
		next, err := out.build(task)
		if err != nil {
			return nil, err
		}
		key, err := serdeOf[K](top)
		return operator.Lookup(operator.LookupSpec[K, V, V2, R]{
			Spec:  operator.Spec[K, V, R]{Node: int32(n.ID), Policy: n.Policy, Key: key},
			Table: t.out.view(task, operator.Live), Pair: pair, Alone: alone, Next: next,
		}), err
	})
	return Stream[K, R]{handle[K, R]{top: top, at: out}}
}
