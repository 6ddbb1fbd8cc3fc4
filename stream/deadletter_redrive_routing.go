package stream

import (
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/data/serdehooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

// gated returns the input of node n, restricted to the redriven records that are routed there. An edge in a simple chain
// needs no check, and costs nothing.
//
//go:noinline
func gated[K, V any](t *flow.Env, from *outlet[K, V], n *graph.Node, port int, push flow.Push[K, V]) flow.Push[K, V] {
	if !operator.IsChange[V]() && t.Router.SavesInput(n.ID) {
		push = operator.Resumable(t, n.ID, port, readsOnly(n), push)
	}
	if n.Rejoins() {
		push = operator.Via(port, push)
	}
	if len(from.next) > 1 || from.node.Kind == graph.Output || from.node.IsProcessor() || from.node.Forks() || n.Forks() {
		return operator.Gate(from.node.ID, n.ID, push)
	}
	return push
}

// nextPort returns which input of n the next edge from parent is. consumers are those of parent so far; a stream can be merged with itself.
func nextPort(n, parent *graph.Node, consumers []*graph.Node) int {
	port := slices.Index(n.Parents, parent)
	for _, consumer := range consumers {
		if consumer == n {
			port += 1 + slices.Index(n.Parents[port+1:], parent)
		}
	}
	return port
}

// reflectedSerde is valueSerde for a type that no store may have, so that no generic code has been compiled for it.
func (top *Topology) reflectedSerde(t reflect.Type) (serdehooks.Codec, error) {
	registered, err := top.keySerde(&goType{Type: t, defaultSerde: func() (any, error) { return nil, nil }}).get()
	if err != nil {
		return nil, err
	}
	return serdehooks.Lossless(t, registered)
}
