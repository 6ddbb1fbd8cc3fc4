package graph

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// IdempotencyScheme returns how n derives idempotency keys for external calls. Keys must survive topology changes, so
// an unnamed operator is identified by its index among the calls that a topic feeds, not by its generated name.
func (p *Plan) IdempotencyScheme(n *Node) *flow.IdempotencyScheme {
	carriers := p.IdentityCarriers()
	if n.Kind == RepartitionSink && !slices.Contains(carriers, n) {
		return &flow.IdempotencyScheme{}
	}
	scheme := p.localScheme(n)
	if n.Kind == RepartitionSink {
		scheme.Carrier = n.Name
	}
	scheme.ByOffset = slices.ContainsFunc(p.identifiedWriters(n), func(sink *Node) bool { return !slices.Contains(carriers, sink) })
	return scheme
}

// localScheme returns the part of the scheme that follows from the sub-topology of n.
func (p *Plan) localScheme(n *Node) *flow.IdempotencyScheme {
	upstream := n.upstreamPaths()
	scheme := &flow.IdempotencyScheme{Numbers: map[string]int{}, IDs: map[string]string{}, Unavailable: p.noIdempotencyReason(upstream)}
	if n.Named {
		scheme.Operator = n.Name
	}
	for root := range upstream {
		if !root.isRoot() {
			continue
		}
		from := p.rootName(root)
		if root.Reader != nil && root.Reader.ID != "" {
			scheme.IDs[from] = root.Reader.ID
		}
		for _, other := range p.Nodes[:n.ID] {
			if other.Redeclared != nil && other.Parents[0] == root && upstream[other] > 0 {
				scheme.IDs[from] = other.Redeclared.ID
			}
			if !n.Named && other.Op == n.Op && other.upstreamPaths()[root] > 0 {
				scheme.Numbers[from]++
			}
		}
	}
	return scheme
}

func (p *Plan) rootName(root *Node) string {
	if root.Kind == Output {
		return flow.FinalsOf(root.Parents[0].Name)
	}
	return p.TopicOf(root)
}

// isRoot reports whether n emits records with a stable identity: a topic offset, or the key and window of a final
// result.
func (n *Node) isRoot() bool {
	return n.Kind == Source || n.Kind == RepartitionSource || n.Properties().Output == Finals
}

// upstreamPaths returns the nodes upstream of n, back to the roots, each with the number of its outgoing edges that
// lead to n.
func (n *Node) upstreamPaths() map[*Node]int {
	paths := map[*Node]int{}
	var visit func(n *Node)
	visit = func(n *Node) {
		parents := n.Parents
		if n.Properties().Input == LateRecords {
			parents = parents[:1] // late records bypass the window store
		}
		for _, parent := range parents {
			if parent == n.LookupTable {
				continue
			}
			if paths[parent]++; paths[parent] == 1 && !parent.isRoot() {
				visit(parent)
			}
		}
	}
	visit(n)
	return paths
}

// noIdempotencyReason explains why records that pass the upstream nodes have no unique identity that is stable across
// retries. It returns "" if they have one.
func (p *Plan) noIdempotencyReason(upstream map[*Node]int) string {
	for _, n := range p.Nodes {
		where := fmt.Sprintf("%s %s at %s", n.Op, n.Name, n.Where)
		switch paths := upstream[n]; {
		case paths == 0:
		case paths > 1 && !n.isEitherOr():
			return "one record can reach this operator by several paths from " + where
		case n.Combines:
			return "the output of " + where + " depends on the times of commits"
		case n.isRoot(), n.MakesCalls(), n.Kind != Stateful && !n.emitsMany():
		case n.Kind == Stateful && (!n.isGuard() || len(n.roots()) > 1):
			return "the output of " + where + " depends on other records, which may differ on reprocessing"
		case n.emitsMany() && n.dependsOnLookups():
			return "the output of " + where + " depends on tables, which may differ on reprocessing"
		}
	}
	return ""
}

// dependsOnLookups reports whether n reads a global table, or an operator upstream of n performs table lookups.
func (n *Node) dependsOnLookups() bool {
	if len(n.Globals) > 0 {
		return true
	}
	for up := range n.upstreamPaths() {
		if !up.isRoot() && (up.LooksUp() || len(up.Globals) > 0) {
			return true
		}
	}
	return false
}

func (n *Node) roots() (list []*Node) {
	for up := range n.upstreamPaths() {
		if up.isRoot() {
			list = append(list, up)
		}
	}
	return list
}
