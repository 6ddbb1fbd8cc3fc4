package stream

import (
	"errors"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// A GlobalTable is a table that every instance holds whole, so that a stream can
// look any key up in it, however the two are partitioned: see Stream.JoinGlobal.
type GlobalTable[K, V any] struct {
	_   [0]func(K, V)
	top *Topology
	n   *graph.Node

	key   serde.Serde[K] // of the topic
	value serde.Serde[V]
}

// GlobalTable reads t whole on every instance, as the latest value of every key.
// Tombstones delete, and records without a key are dropped and counted. It is for
// what is small, or changes seldom: each instance reads and keeps all of it, in the
// state directory. t is best a compacted topic.
//
// No record is processed before the table holds all that t held when the app
// started. Later changes are seen as they arrive: which of two records is joined
// with a row before it changed does not follow from their times, and may be another
// after a restart.
//
// The only option is OnError, for records that cannot be decoded: Fail or Skip.
// A topic has one global table, however often it is asked for; Build rejects a
// later call with other serdes or options.
func (top *Topology) GlobalTable[K, V any](t Topic[K, V], opts ...SourceOption) GlobalTable[K, V] {
	if old, ok := top.globals[t.Name]; ok {
		g, same := old.outlet.(GlobalTable[K, V])
		switch {
		case !same:
			top.graph.Errorf("topic %s is a global table of other types, by %s", t.Name, old.node.Where)
			g = GlobalTable[K, V]{top: top, n: old.node}
		default:
			first := top.firsts[old.node]
			top.checkSameTable("global table", t.Name, first, declare(t, first.settings, opts))
		}
		return g
	}
	d := declare(t, sourceSettings{}, opts)
	o := d.settings
	n := top.graph.Add(graph.Global, "global-table", t.Name)
	n.Topic, n.Partitioner, n.Policy = t.Name, t.Partitioner.flow(), o.policy
	n.Key, n.Value = serde.Describe(t.Key), serde.Describe(t.Value)
	n.Unused = "nothing looks into it: join a stream with it (JoinGlobal), ask it (Queried), or leave it out"
	n.Codec = codecWith(t.Key, t.Value)
	n.Check = func(n *graph.Node) error { return checkGlobal(t, o, n) }
	n.Prepare = preparation(t, false)
	n.Share = func(rows *state.Global, bytes int64) flow.Global {
		return operator.NewGlobal(operator.GlobalSpec[K, V]{
			Node: int32(n.ID), Policy: n.Policy, Key: t.Key, Value: t.Value, Store: rows, Bytes: bytes,
		})
	}
	g := GlobalTable[K, V]{top: top, n: n, key: t.Key, value: t.Value}
	d.node, top.firsts[n] = n, d
	top.globals[t.Name] = source{g, n, serde.WindowBytes(t.Key)}
	return g
}

var (
	errGlobalTime = errors.New("a global table has no event time of its own: Watermarks and From are for streams")
	errGlobalKeys = errors.New("its keys are looked up by their bytes, which depend on a schema registry: " +
		"use a plain serde for keys, as serde.String")
	errLetters = errors.New("its records cannot become dead letters, since every instance reads them all: " +
		"say stream.OnError(stream.Skip()), which counts them, or Fail")
)

func checkGlobal[K, V any](t Topic[K, V], o sourceSettings, n *graph.Node) error {
	var plain sourceSettings
	timeless := o.watermarks == plain.watermarks && o.from.IsZero()
	err := checkTopic(t, sourceSettings{})
	if err == nil {
		err = serde.CheckKey(t.Key)
	}
	if serde.PreparerOf(t.Key) != nil {
		err = errors.Join(err, errGlobalKeys)
	}
	if !timeless {
		err = errors.Join(err, errGlobalTime)
	}
	if n.Policy.Action == flow.DeadLetter {
		err = errors.Join(err, errLetters)
	}
	return err
}

// JoinGlobal looks a key computed from each value up in g, as g is when the record
// is processed; a record that finds no row, or refers to none, goes nowhere. Results
// have the record's key, time, headers and window. Tombstones are dropped and
// counted, as in all joins. A change of g emits nothing.
//
// f gets its own copy of the row.
func (s Stream[K, V]) JoinGlobal[K2, V2, R any, F ForeignKey[V, K2]](g GlobalTable[K2, V2], key F, f func(V, V2) R) Stream[K, R] {
	return Stream[K, R]{joinGlobal(s.h, asIs, g, "join-global", any(key), f, operator.Joiner[V, V2, R]{Pair: f})}
}

// JoinGlobalRecord is JoinGlobal with sight of the record.
func (s Stream[K, V]) JoinGlobalRecord[K2, V2, R any, F ForeignKey[Record[K, V], K2]](
	g GlobalTable[K2, V2], key F, f func(Record[K, V], V2) R,
) Stream[K, R] {
	return Stream[K, R]{joinGlobal(s.h, asRecord, g, "join-global", any(key), f, operator.Joiner[Record[K, V], V2, R]{Pair: f}).looked()}
}

// LeftJoinGlobal is JoinGlobal that keeps records without a match, with nil.
func (s Stream[K, V]) LeftJoinGlobal[K2, V2, R any, F ForeignKey[V, K2]](
	g GlobalTable[K2, V2], key F, f func(V, *V2) R,
) Stream[K, R] {
	return Stream[K, R]{joinGlobal(s.h, asIs, g, "left-join-global", any(key), f, leftJoiner(f))}
}

// LeftJoinGlobalRecord is LeftJoinGlobal with sight of the record.
func (s Stream[K, V]) LeftJoinGlobalRecord[K2, V2, R any, F ForeignKey[Record[K, V], K2]](
	g GlobalTable[K2, V2], key F, f func(Record[K, V], *V2) R,
) Stream[K, R] {
	return Stream[K, R]{joinGlobal(s.h, asRecord, g, "left-join-global", any(key), f, leftJoiner(f)).looked()}
}

// leftJoiner calls f with nil where there is no row on the right.
func leftJoiner[L, R, O any](f func(L, *R) O) operator.Joiner[L, R, O] {
	return operator.Joiner[L, R, O]{
		Pair: func(l L, r R) O { return f(l, &r) },
		Left: func(l L) O { return f(l, nil) },
	}
}

// asIs lets a join see the values of a stream.
func asIs[K, V any](next flow.Push[K, V]) flow.Push[K, V] { return next }

// asRecord lets a join see the records of a stream.
func asRecord[K, V any](next flow.Push[K, Record[K, V]]) flow.Push[K, V] {
	return func(c *flow.Context, k K, v V) { next(c, k, recordOf(c, k, v)) }
}

// joinGlobal joins what a join is to see of a stream, an L, with a global table.
func joinGlobal[K, V, L, K2, V2, R any](
	s handle[K, V], see func(flow.Push[K, L]) flow.Push[K, V], g GlobalTable[K2, V2], op string, key, user any,
	joiner operator.Joiner[L, V2, R],
) handle[K, R] {
	top := s.top
	n := top.graph.Add(graph.Stateless, op, "", s.at.node)
	given(top, n, key, user)
	if g.top != top {
		top.graph.Fail(n, errOtherTopology)
	} else {
		g.n.Use()
		n.Globals = []*graph.Node{g.n}
	}
	out := &outlet[K, R]{node: n}
	build := func(task *flow.Task) (flow.Push[K, L], error) {
		next, err := out.build(task)
		if err != nil {
			return nil, err
		}
		return operator.GlobalJoin(operator.GlobalJoinSpec[K, L, K2, V2, R]{
			Node: int32(n.ID), Policy: n.Policy, Table: task.Globals[g.n.ID].(*operator.Global[K2, V2]),
			Refers: refers[L, K2](key), Pair: joiner.Pair, Alone: joiner.Left, Next: next,
		}), nil
	}
	attachInput(s.at, n, build, see)
	return handle[K, R]{top: top, at: out}
}
