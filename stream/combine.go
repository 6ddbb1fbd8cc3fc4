package stream

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
)

// A Combiner folds values of type V into an accumulator of type A, for [Stream.Combine]. A panic in one of its functions stops the app,
// whatever the error policy, because an accumulator stands for many records.
type Combiner[V, A any] struct {
	// Add adds v to a, which it may modify. For the first value, existed is false and a is the zero value.
	Add func(a A, v V, existed bool) A
	// Emit passes the values that replace the added ones to emit.
	Emit func(a A, emit func(V))
	// Passes is optional. If it returns true, v is forwarded unchanged, after the accumulator of its key. watermark is the one that decides
	// whether v is late, in Unix milliseconds.
	Passes func(v V, watermark int64) bool
}

// Combine reduces the number of records, for example to the ten best of each key before a repartition. Each task folds the values of a
// key in memory, and emits the accumulator at the next commit at the latest. It needs no store and no partitioning by key. open is called
// for each task. Aggregations need no Combine; see [Grouped.AggregateCombined].
//
// Results must not depend on which values share an accumulator. It may be emitted after any value, and is emitted after each one under
// [AtLeastOnce], or while few keys repeat. Its records have the latest timestamp of the values and no origin, so values for different
// windows downstream need different keys. A lookup downstream sees its table as it is when they are emitted. Tombstones and records
// without a key pass unchanged.
func (s Stream[K, V]) Combine[A any](open func() Combiner[V, A]) Stream[K, V] {
	top := s.h.top
	n := top.graph.AddCombine(s.h.at.node)
	requireFuncs(top, n, open)
	n.Check = top.keyCheck(typeOf[K]())
	out := &outlet[K, V]{node: n}
	attach(s.h.at, n, func(t *flow.Env) (flow.Push[K, V], error) {
		next, nextErr := out.build(t)
		key, keyErr := serdeOf[K](top)
		f := open()
		if f.Add == nil || f.Emit == nil {
			return nil, fmt.Errorf("%s: the Combiner needs both an Add and an Emit function", n.Where)
		}
		spec := operator.CombineSpec[K, V, A]{
			Node: int32(n.ID), Policy: n.Policy, Key: key, Add: f.Add, Emit: f.Emit, Passes: f.Passes, Next: next,
			Topic: repartitionAmong(t, out.consumers),
		}
		if n.PartialSink != nil {
			spec.EmitsPartials, spec.Target = true, n.PartialSink.Combined
		}
		return operator.Combine(t, spec), errors.Join(nextErr, keyErr)
	})
	return Stream[K, V]{handle[K, V]{top: top, at: out}}
}

// repartitionAmong returns the topic of the first repartition sink among some nodes, or nil.
func repartitionAmong(t *flow.Env, nodes []*graph.Node) *flow.Topic {
	for _, n := range nodes {
		if n.Kind == graph.RepartitionSink && !t.Omits(n.ID) {
			topic, _ := openRepartition(t, n.Twin) // the sink reports the error
			return topic
		}
	}
	return nil
}

// keyCheck returns a graph.Node.Check that requires a serde for keys.
func (top *Topology) keyCheck(t *goType) func(*graph.Node) error {
	return func(*graph.Node) error {
		key, err := top.keySerde(t).get()
		if err != nil {
			return err
		}
		return serde.CheckKey(key)
	}
}
