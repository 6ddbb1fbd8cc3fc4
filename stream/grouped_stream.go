package stream

import (
	"errors"
	"reflect"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// Grouped is a stream that is partitioned by key and ready to be aggregated.
type Grouped[K, V any] struct{ from handle[K, V] }

// GroupByKey groups records by their current key, without repartitioning.
func (s Stream[K, V]) GroupByKey[_ OnDemand]() Grouped[K, V] { return groupedBy(s.h) }

func groupedBy[K, V any](h handle[K, V]) Grouped[K, V] {
	h.at.node.Unused = "the grouped stream is never aggregated: add Count, Reduce or Aggregate"
	return Grouped[K, V]{h}
}

// GroupBy groups records by a key computed from the value. It sends them through the repartition topic called name.
func (s Stream[K, V]) GroupBy[K2 any](name string, key func(V) K2, opts ...TopicOption) Grouped[K2, V] {
	return groupedBy(repartition(selectKey(s.h, key, false, func(_ *flow.Context, _ K, v V) K2 { return key(v) }), name, opts))
}

// GroupByRecord groups records by a new key, so that they can be aggregated. The function key computes it, and receives
// the whole [Record], including its key, timestamp and headers. Records are sent through the repartition topic called
// name. Tombstones are dropped and counted in metrics.
func (s Stream[K, V]) GroupByRecord[K2 any](name string, key func(Record[K, V]) K2, opts ...TopicOption) Grouped[K2, V] {
	f := func(c *flow.Context, k K, v V) K2 { return key(recordOf(c, k, v)) }
	return groupedBy(repartition(selectKey(s.h, key, false, f).markWindowSeen(), name, opts))
}

// Count counts the records of each key in the state store called name. Records with a null key or value are dropped and
// reported in metrics.
func (g Grouped[K, V]) Count[_ OnDemand](name string, opts ...state.Option) Table[K, int64] {
	fold := countOf[V]()
	t := aggregateByKey(g.from, graph.OpCount, name, fold, opts)
	offerCombining[K](g.from.top, t.out.node, fold, graph.UnfailingMerge)
	return t
}

// Reduce combines the values of each key with f, which receives the current aggregate and the new value. It returns a
// table of the results, kept in the state store called name.
func (g Grouped[K, V]) Reduce[_ OnDemand](name string, f func(V, V) V, opts ...state.Option) Table[K, V] {
	t := aggregateByKey(g.from, graph.OpReduce, name, reduceOf(f), opts)
	requireFuncs(g.from.top, t.out.node, f)
	return t
}

// Aggregate folds the values of each key with add, starting from zero(), in the state store called name. add may modify
// and return its first argument.
func (g Grouped[K, V]) Aggregate[A any](name string, zero func() A, add func(A, V) A, opts ...state.Option) Table[K, A] {
	t := aggregateByKey(g.from, graph.OpAggregate, name, aggregateOf(zero, add, nil), opts)
	requireFuncs(g.from.top, t.out.node, zero, add)
	return t
}

// Windowed assigns the records of each key to tumbling, hopping or calendar windows.
func (g Grouped[K, V]) Windowed[_ OnDemand](w window.Fixed) Windowed[K, V] {
	return Windowed[K, V]{h: g.from, w: windowdef.Fixed(w), late: &lateOutlet[K, V]{}}
}

// Cumulative assigns the records of each key to cumulative windows, which share a start and grow by a fixed step.
func (g Grouped[K, V]) Cumulative[_ OnDemand](w window.Growing) Cumulative[K, V] {
	return newCumulative(g.from, windowdef.Growing(w))
}

// Sliding assigns the records of each key to sliding windows, whose bounds follow the record timestamps.
func (g Grouped[K, V]) Sliding[_ OnDemand](w window.Slide) Sliding[K, V] {
	return newSliding(g.from, windowdef.Slide(w))
}

// Sessions assigns the records of each key to session windows, which are separated by gaps of inactivity.
func (g Grouped[K, V]) Sessions[_ OnDemand](w window.Session) Sessions[K, V] {
	return Sessions[K, V]{h: g.from, w: windowdef.Session(w), late: &lateOutlet[K, V]{}}
}

func countOf[V any]() operator.Fold[V, int64] {
	return operator.Fold[V, int64]{
		Add:   func(n int64, _ V, _ int64, _ bool) int64 { return n + 1 },
		Merge: addCounts, Combine: addCounts, Zero: zeroCount, IgnoresValue: true,
	}
}

func addCounts(a, b int64) int64 { return a + b }
func zeroCount() int64           { return 0 }

func reduceOf[V any](f func(V, V) V) operator.Fold[V, V] {
	first := deepcopy.For[V]() // upstream may return one constant for all records
	return operator.Fold[V, V]{
		Add: func(a, v V, _ int64, existed bool) V {
			if !existed {
				return first.Of(v)
			}
			return f(a, v)
		},
		Merge: f,
	}
}

func aggregateOf[V, A any](zero func() A, add func(A, V) A, merge func(A, A) A) operator.Fold[V, A] {
	zero = unshared(zero)
	fold := operator.Fold[V, A]{
		Add: func(a A, v V, _ int64, existed bool) A {
			if !existed {
				a = zero()
			}
			return add(a, v)
		},
		Merge: merge, Combine: merge,
	}
	if merge != nil {
		fold.Zero = zero
	}
	return fold
}

// keyValueKind is the descriptor kind of a state store with one row per key. The string is stored.
const keyValueKind = "key-value"

var errWindowTTL = errors.New("window and session stores do not support a TTL: their rows are deleted when the window closes")

// addStateful adds a node with a state store called name. kind, describe and opts go into the store descriptor.
// keys is the format of its row keys, by which savepoints move the rows.
func (top *Topology) addStateful(
	keyType, valueType *goType, op *graph.Operation, name, kind, describe string, keys graph.RowKeys, parent *graph.Node, opts []state.Option,
) *graph.Node {
	n := top.graph.Add(graph.Stateful, op, name, parent)
	top.declareRows(n, keys, top.keyRows(keyType, ""), top.valueRows(valueType, ""))
	if name == "" {
		top.graph.Fail(n, graph.ValidName(name))
	}
	settings := settingsOf(opts)
	if err := settings.Validate(); err != nil {
		top.graph.Fail(n, err)
	}
	if settings.TTL > 0 && kind != keyValueKind {
		top.graph.Fail(n, errWindowTTL)
	}
	n.Store = &store.Descriptor{Name: name, Kind: kind, Window: describe, TTL: settings.TTL.Milliseconds()}
	n.Check = func(n *graph.Node) error {
		key, kerr := top.keySerde(keyType).get()
		value, verr := top.valueSerde(valueType).get()
		if kerr == nil {
			kerr = serde.CheckKey(key)
		}
		if kerr == nil && verr == nil {
			n.Store.Key, n.Store.Value = serde.Describe(key), serde.Describe(value)
			n.WindowBytes = serde.WindowBytes(key)
		}
		return errors.Join(checkPartitionedByKey(n), kerr, verr)
	}
	return n
}

// operatorSpec returns the parameters for creating the operator of the stateful node n in task t.
func operatorSpec[K, V, A any](top *Topology, t *flow.Env, n *graph.Node, fold operator.Fold[V, A]) (operator.Spec[K, V, A], error) {
	key, kerr := serdeOf[K](top)
	value, verr := valueSerdeOf[A](top)
	return operator.Spec[K, V, A]{
		Node: int32(n.ID), Policy: n.Policy, Descriptor: *n.Store, Key: key, Value: value, Fold: fold, Delay: t.Delays[n.ID],
		PartialID: n.PartialID(),
	}, errors.Join(kerr, verr)
}

func aggregateByKey[K, V, A any](
	h handle[K, V], op *graph.Operation, name string, fold operator.Fold[V, A], opts []state.Option,
) Table[K, A] {
	top := h.top
	n := top.addStateful(typeOf[K](), typeOf[A](), op, name, keyValueKind, "", graph.PlainKeys, h.at.node, opts)
	n.Row = reflect.TypeFor[A]()
	n.Unused = "the table is never used: add Updates and To to write it to a topic"
	out := storedOutlets[K, A](top, n)
	attach(h.at, n, func(t *flow.Env) (flow.Push[K, V], error) {
		s, err := operatorSpec[K, V, A](top, t, n, fold)
		if err != nil {
			return nil, err
		}
		if s.Updates, s.Changes, err = out.build(t); err != nil {
			return nil, err
		}
		return operator.Aggregate(t, s)
	})
	n.OpenTable = openerOfLast(h.at)
	return Table[K, A]{h: handle[K, A]{top: top}, out: out}
}
