package stream

import (
	"errors"
	"reflect"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A Grouped is a stream ready to be aggregated key by key.
type Grouped[K, V any] struct{ from handle[K, V] }

// GroupByKey groups by the present key.
func (s Stream[K, V]) GroupByKey[_ OnDemand]() Grouped[K, V] { return groupedBy(s.h) }

func groupedBy[K, V any](h handle[K, V]) Grouped[K, V] {
	h.at.node.Unused = "nothing is aggregated: follow the grouping with Count, Reduce or Aggregate"
	return Grouped[K, V]{h}
}

// GroupBy groups by a key computed from the value, through the repartition
// topic called name.
func (s Stream[K, V]) GroupBy[K2 any](name string, key func(V) K2, opts ...TopicOption) Grouped[K2, V] {
	return groupedBy(repartition(selectKey(s.h, key, false, func(_ *flow.Context, _ K, v V) K2 { return key(v) }), name, opts))
}

// GroupByRecord is GroupBy with sight of the record. Tombstones are dropped and
// counted, as there.
func (s Stream[K, V]) GroupByRecord[K2 any](name string, key func(Record[K, V]) K2, opts ...TopicOption) Grouped[K2, V] {
	f := func(c *flow.Context, k K, v V) K2 { return key(recordOf(c, k, v)) }
	return groupedBy(repartition(selectKey(s.h, key, false, f).looked(), name, opts))
}

// Count counts the records of every key. Records without key or value are
// dropped and counted as such.
func (g Grouped[K, V]) Count[_ OnDemand](name string, opts ...state.Option) Table[K, int64] {
	return aggregated(g.from, "count", name, countOf[V](), opts)
}

// Reduce combines the values of every key: f is given what came before and the
// new value.
func (g Grouped[K, V]) Reduce[_ OnDemand](name string, f func(V, V) V, opts ...state.Option) Table[K, V] {
	t := aggregated(g.from, "reduce", name, reduceOf(f), opts)
	given(g.from.top, t.out.node, f)
	return t
}

// Aggregate folds the values of every key into an A that starts as zero(). add
// may change its argument and return it.
func (g Grouped[K, V]) Aggregate[A any](name string, zero func() A, add func(A, V) A, opts ...state.Option) Table[K, A] {
	t := aggregated(g.from, "aggregate", name, aggregateOf(zero, add, nil), opts)
	given(g.from.top, t.out.node, zero, add)
	return t
}

// Windowed cuts every key's records into windows.
func (g Grouped[K, V]) Windowed[_ OnDemand](w window.Fixed) Windowed[K, V] {
	return Windowed[K, V]{h: g.from, w: w, late: &lateOutlet[K, V]{}}
}

// Cumulative cuts every key's records into windows that grow step by step.
func (g Grouped[K, V]) Cumulative[_ OnDemand](w window.Growing) Cumulative[K, V] {
	return cumulativeOver(g.from, w)
}

// Sliding lets windows slide over every key's records.
func (g Grouped[K, V]) Sliding[_ OnDemand](w window.Slide) Sliding[K, V] {
	return slidingOver(g.from, w)
}

// Sessions cuts every key's records into sessions.
func (g Grouped[K, V]) Sessions[_ OnDemand](w window.Session) Sessions[K, V] {
	return Sessions[K, V]{h: g.from, w: w, late: &lateOutlet[K, V]{}}
}

func countOf[V any]() operator.Fold[V, int64] {
	return operator.Fold[V, int64]{
		Add:   func(n int64, _ V, _ int64, _ bool) int64 { return n + 1 },
		Merge: func(a, b int64) int64 { return a + b },
		Zero:  func() int64 { return 0 },

		IgnoresValue: true,
	}
}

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
		Merge: merge,
	}
	if merge != nil {
		fold.Zero = zero
	}
	return fold
}

// keyValue is the kind of a store of one row per key.
const keyValue = "key-value"

var errWindowTTL = errors.New("windows and sessions end by themselves, and take no TTL")

// stateful adds an operator with a store called name. kind, describe and opts
// end up in the store's descriptor.
func stateful[K, A any](top *Topology, op, name, kind, describe string, parent *graph.Node, opts []state.Option) *graph.Node {
	n := top.graph.Add(graph.Stateful, op, name, parent)
	if name == "" {
		top.graph.Fail(n, graph.ValidName(name))
	}
	settings := state.SettingsOf(opts)
	if err := settings.Validate(); err != nil {
		top.graph.Fail(n, err)
	}
	if settings.TTL > 0 && kind != keyValue {
		top.graph.Fail(n, errWindowTTL)
	}
	n.Store = &state.Descriptor{Name: name, Kind: kind, Window: describe, TTL: settings.TTL.Milliseconds()}
	n.Check = func(n *graph.Node) error {
		key, kerr := serdeOf[K](top)
		value, verr := valueSerdeOf[A](top)
		if kerr == nil {
			kerr = serde.CheckKey(key)
		}
		if kerr == nil && verr == nil {
			n.Store.Key, n.Store.Value = serde.Describe(key), serde.Describe(value)
			n.WindowBytes = serde.WindowBytes(key)
		}
		return errors.Join(keysTogether(n), kerr, verr)
	}
	return n
}

// spec is what the operator of a node with a store is made of.
func spec[K, V, A any](top *Topology, t *flow.Task, n *graph.Node, fold operator.Fold[V, A]) (operator.Spec[K, V, A], error) {
	key, kerr := serdeOf[K](top)
	value, verr := valueSerdeOf[A](top)
	return operator.Spec[K, V, A]{
		Node: int32(n.ID), Policy: n.Policy, Descriptor: *n.Store, Key: key, Value: value, Fold: fold, Hold: t.Holds[n.ID],
	}, errors.Join(kerr, verr)
}

func aggregated[K, V, A any](h handle[K, V], op, name string, fold operator.Fold[V, A], opts []state.Option) Table[K, A] {
	top := h.top
	n := stateful[K, A](top, op, name, keyValue, "", h.at.node, opts)
	n.Row = reflect.TypeFor[A]()
	n.Unused = "nothing reads the table: follow it with Updates, and To"
	out := stored[K, A](top, n)
	attach(h.at, n, func(t *flow.Task) (flow.Push[K, V], error) {
		s, err := spec[K, V, A](top, t, n, fold)
		if err != nil {
			return nil, err
		}
		if s.Updates, s.Changes, err = out.build(t); err != nil {
			return nil, err
		}
		return operator.Aggregate(t, s)
	})
	return Table[K, A]{h: handle[K, A]{top: top}, out: out}
}
