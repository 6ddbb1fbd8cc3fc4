package stream

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

// gated returns the input of node n, restricted to the redriven records that are routed there. An edge in a simple chain
// needs no check, and costs nothing.
//
//go:noinline
func gated[K, V any](from *outlet[K, V], n *graph.Node, push flow.Push[K, V]) flow.Push[K, V] {
	if n.Rejoins() {
		push = operator.Via(slices.Index(n.Parents, from.node), push)
	}
	if len(from.next) > 1 || from.node.Kind == graph.Output || from.node.IsProcessor() || from.node.Forks() || n.Forks() {
		return operator.Gate(from.node.ID, n.ID, push)
	}
	return push
}
