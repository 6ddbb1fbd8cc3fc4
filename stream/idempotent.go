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

// Deduplicate drops and counts a value whose id has passed under its key at an
// event time less than d from its own, before or after. A record that comes when
// the watermark is at its time + d or later cannot be judged: it is late, and
// dropped and counted as that. So no two values of a key and id that pass are
// within d of each other, whatever comes again, and when.
//
// Ids are kept for twice d after their records' times, which bounds the state;
// records without key or value are dropped and counted.
//
// Run warns when a topic that leads here, or its dead letters, can be replayed from
// longer ago than d: what comes so late is dropped, whether it was seen or not.
func (s Stream[K, V]) Deduplicate[ID comparable](name string, id func(V) ID, d time.Duration, opts ...state.Option) Stream[K, V] {
	top := s.h.top
	n := stateful[K, operator.Seen](top, "deduplicate", name, keyValue, "", s.h.at.node, opts)
	given(top, n, id)
	n.Store.Value = serde.Describe(operator.SeenSerde{})
	if n.Store.TTL > 0 {
		top.graph.Fail(n, errors.New("its ids have a time to live already: leave TTL out"))
	}
	if d < time.Millisecond {
		top.graph.Fail(n, fmt.Errorf("duplicates within %v: it must be at least a millisecond", d))
	}
	n.Store.TTL, n.Horizon = 2*d.Milliseconds(), d.Milliseconds()
	n.Check = func(n *graph.Node) error {
		key, err := checkKeyed[K](top, n)
		ids, ierr := serdeOf[ID](top)
		if ierr == nil {
			ierr = serde.CheckKey(ids)
			n.Store.Key = serde.Describe(key) + "," + serde.Describe(ids)
		}
		return errors.Join(err, ierr)
	}
	out := &outlet[K, V]{node: n}
	attach(s.h.at, n, func(t *flow.Task) (flow.Push[K, V], error) {
		next, err := out.build(t)
		if err != nil {
			return nil, err
		}
		key, kerr := serdeOf[K](top)
		ids, ierr := serdeOf[ID](top)
		if err := errors.Join(kerr, ierr); err != nil {
			return nil, err
		}
		return operator.Deduplicate[K, V, ID]{
			Spec: operator.Spec[K, V, operator.Seen]{
				Node: int32(n.ID), Policy: n.Policy, Descriptor: *n.Store, Key: key, Value: operator.SeenSerde{}, Hold: t.Holds[n.ID],
			},
			Within: d.Milliseconds(), ID: id, IDs: ids, Next: next,
		}.Open(t)
	})
	return Stream[K, V]{handle[K, V]{top: top, at: out}}
}

// checkKeyed checks that an operator finds equal keys in one place, and can
// encode them.
func checkKeyed[K any](top *Topology, n *graph.Node) (serde.Serde[K], error) {
	key, err := serdeOf[K](top)
	if err == nil {
		err = serde.CheckKey(key)
	}
	return key, errors.Join(keysTogether(n), err)
}

// LatestVersion parts the values whose version is greater than that of all before
// them under their key from the stale ones, which are not newer. Records without
// key or value are dropped and counted. With a TTL, a version is forgotten that
// long after it was last raised; without, it is kept for ever.
func (s Stream[K, V]) LatestVersion[_ OnDemand](name string, version func(V) int64, opts ...state.Option) (newer, stale Stream[K, V]) {
	top := s.h.top
	n := stateful[K, int64](top, "latest-version", name, keyValue, "", s.h.at.node, opts)
	given(top, n, version)
	fresh := &outlet[K, V]{node: top.graph.Add(graph.Output, "newer", "", n)}
	old := &outlet[K, V]{node: top.graph.Add(graph.Output, "stale", "", n)}
	fresh.node.Use() // either side may go nowhere
	old.node.Use()
	attach(s.h.at, n, func(t *flow.Task) (flow.Push[K, V], error) {
		sp, err := spec[K, V](top, t, n, operator.Fold[V, int64]{})
		if err != nil {
			return nil, err
		}
		op := operator.LatestVersion[K, V]{Spec: sp, Version: version}
		if op.Newer, err = fresh.build(t); err != nil {
			return nil, err
		}
		if op.Stale, err = old.build(t); err != nil {
			return nil, err
		}
		return op.Open(t)
	})
	return Stream[K, V]{handle[K, V]{top: top, at: fresh}}, Stream[K, V]{handle[K, V]{top: top, at: old}}
}
