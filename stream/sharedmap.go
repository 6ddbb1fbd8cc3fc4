package stream

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// A SharedMap is a map that several processors use: each task has one, which all of its keys
// share, as a TaskMap of one processor.
type SharedMap[K, V any] struct {
	top  *Topology
	node *graph.Node
	opts []state.Option
}

// sharedEntries is what the map is called within its store.
const sharedEntries = "entries"

// SharedMap declares a store called name, for processors that get it by Operator.Shared.
// They then run in the same tasks, so that the topics that they read must be partitioned
// alike; Run checks that, as for a join.
func (top *Topology) SharedMap[K, V any](name string, opts ...state.Option) SharedMap[K, V] {
	n := top.graph.Add(graph.Stateful, graph.SharedStore, name)
	if name == "" {
		top.graph.Fail(n, graph.ValidName(name))
	}
	n.Use()
	s := SharedMap[K, V]{top, n, opts}
	n.Check = func(n *graph.Node) error {
		entries, err := s.entries()
		piece, what := state.Name(entries)
		n.Store = &state.Descriptor{Name: name, Kind: state.Processing, Pieces: map[string]state.Piece{piece: what}}
		n.Pieces = map[string]query.Piece{piece: {Codec: codecOf[K, V](top), OfTask: true}}
		n.Layout = state.RowsByPiece(n.Store.Pieces)
		return errors.Join(err, state.SettingsOf(opts).Validate())
	}
	n.Store = &state.Descriptor{Name: name, Kind: state.Processing}
	return s
}

// entries declares the map anew.
func (s SharedMap[K, V]) entries() (*state.Map[K, V], error) {
	key, kerr := serdeOf[K](s.top)
	value, verr := valueSerdeOf[V](s.top)
	if kerr == nil {
		kerr = serde.CheckKey(key)
	}
	return state.NewTaskMap(sharedEntries, key, value, s.opts...), errors.Join(kerr, verr)
}

// A sharing is a store that a processor uses.
type sharing struct {
	node    *graph.Node
	entries state.Declared
}

// Shared lets the processor use a store of the topology: what one call of any processor
// has put there, the next one finds. A call that fails has put nothing there.
func (op *Operator) Shared[K, V any](s SharedMap[K, V]) *state.Map[K, V] {
	if s.top != op.top {
		op.errs = append(op.errs, fmt.Errorf("a store is of another topology, or was not made by Topology.SharedMap"))
		return state.NewTaskMap[K, V](sharedEntries, nil, nil)
	}
	m, _ := s.entries() // the store's own check tells
	op.shared = append(op.shared, sharing{s.node, m})
	return m
}

// openShared opens the stores that a processor shares, unless another one has.
func (op *Operator) openShared(t *flow.Task) (list []*operator.Shared, err error) {
	for _, s := range op.shared {
		store, err := flow.Memo(t, s.node.ID, func() (*operator.Shared, error) {
			return operator.OpenShared(t, s.node.ID, *s.node.Store, []state.Declared{s.entries})
		})
		if err != nil {
			return nil, err
		}
		store.Join(s.entries)
		list = append(list, store)
	}
	return list, nil
}
