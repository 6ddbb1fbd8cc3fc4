package stream

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// SharedMap is a key-value state store that several processors can use. As with [Operator.TaskMap], each task has one
// map for all of its keys.
type SharedMap[K, V any] struct {
	top  *Topology
	node *graph.Node
	opts []state.Option
}

// sharedEntries is the stored name of the only state variable of a SharedMap.
const sharedEntries = "entries"

// SharedMap declares a state store called name, which processors access with [Operator.Shared]. Those processors run in
// the same tasks, so their input topics must be co-partitioned; Run checks this.
func (top *Topology) SharedMap[K, V any](name string, opts ...state.Option) SharedMap[K, V] {
	n := top.graph.Add(graph.Stateful, graph.OpSharedStore, name)
	if name == "" {
		top.graph.Fail(n, graph.ValidName(name))
	}
	n.Use()
	values := top.valueRows(typeOf[V](), sharedEntries)
	values.Entry = top.keyRows(typeOf[K](), sharedEntries)
	top.declareRows(n, graph.ProcessorKeys, nil, values)
	s := SharedMap[K, V]{top, n, opts}
	n.Check = func(n *graph.Node) error {
		entries, err := s.entries()
		variable, descriptor := store.Name(entries)
		n.Store = &store.Descriptor{Name: name, Kind: store.Processing, Pieces: map[string]store.Piece{variable: descriptor}}
		n.Pieces = map[string]query.StateVariable{variable: {Codec: top.storeCodec(typeOf[K](), typeOf[V]()), TaskScoped: true}}
		n.Layout = store.RowsByPiece(n.Store.Pieces)
		return errors.Join(err, settingsOf(opts).Validate())
	}
	n.Store = &store.Descriptor{Name: name, Kind: store.Processing}
	return s
}

// entries creates a new handle for the map.
func (s SharedMap[K, V]) entries() (*store.Map[K, V], error) {
	key, kerr := serdeOf[K](s.top)
	value, verr := valueSerdeOf[V](s.top)
	if kerr == nil {
		kerr = serde.CheckKey(key)
	}
	return store.NewTaskMap(sharedEntries, key, value, settingsOf(s.opts).TTL), errors.Join(kerr, verr)
}

// sharedStoreRef is a processor's reference to a SharedMap.
type sharedStoreRef struct {
	node    *graph.Node
	entries store.Declared
}

// Shared gives the processor access to a shared state store. Writes are visible to the next call of any processor in
// the task. The writes of a failed call are rolled back.
func (op *Operator) Shared[K, V any](s SharedMap[K, V]) *state.Map[K, V] {
	if s.top != op.top {
		op.errs = append(op.errs, fmt.Errorf("the shared store belongs to another topology or was not created by Topology.SharedMap"))
		return (*state.Map[K, V])(store.NewTaskMap[K, V](sharedEntries, nil, nil, 0))
	}
	m, _ := s.entries() // reported when the store's node is checked
	op.shared = append(op.shared, sharedStoreRef{s.node, m})
	return (*state.Map[K, V])(m)
}

// openShared returns the processor's shared stores, opening each only once per task.
func (op *Operator) openShared(t *flow.Env) (list []*operator.Shared, err error) {
	for _, s := range op.shared {
		store, err := flow.Memo(t, s.node.ID, func() (*operator.Shared, error) {
			return operator.OpenShared(t, s.node.ID, *s.node.Store, []store.Declared{s.entries})
		})
		if err != nil {
			return nil, err
		}
		store.Join(s.entries)
		list = append(list, store)
	}
	return list, nil
}
