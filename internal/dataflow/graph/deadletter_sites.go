package graph

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A flowGraph holds the nodes that the records of one topic can reach within a task, and the edges that they take.
type flowGraph struct {
	nodes    []*Node // in the order of their IDs
	children map[*Node][]*Node
	parents  map[*Node][]*Node // only the edges on which a record still has its source, and so can be redriven
}

func (p *Plan) flowFrom(topic string) flowGraph {
	return p.flowFromNodes(p.topicSources(topic)...)
}

func (p *Plan) flowFromNodes(sources ...*Node) flowGraph {
	g := flowGraph{parents: map[*Node][]*Node{}, children: map[*Node][]*Node{}}
	for _, n := range p.Nodes {
		for _, parent := range n.recordParents() {
			g.children[parent] = append(g.children[parent], n)
		}
	}
	g.nodes = closure(sources, g.childrenOf)
	closure(sources, func(n *Node) []*Node {
		children := filter(g.children[n], n.passesSourceTo)
		for _, child := range children {
			g.parents[child] = append(g.parents[child], n)
		}
		return children
	})
	return g
}

// passesSourceTo reports whether a record that n sends to child can have a source record. Results that a commit or the watermark releases
// have none.
func (n *Node) passesSourceTo(child *Node) bool {
	switch p := n.Properties(); {
	case p.Output == Sorted:
		return child.Properties().Input == LateRecords
	case p.Input == Lookup:
		return p.State != Buffer
	default:
		return !n.FromUpdates && p.Output != Finals && p.Output != EachChange
	}
}

func (g flowGraph) childrenOf(n *Node) []*Node { return g.children[n] }
func (g flowGraph) parentsOf(n *Node) []*Node  { return g.parents[n] }

// upstream returns the nodes that lead to targets, without the targets and anything downstream of one.
func (g flowGraph) upstream(targets ...*Node) []*Node {
	downstream := idSet(closure(targets, g.childrenOf))
	return filter(closure(targets, g.parentsOf), func(n *Node) bool { return !downstream[n.ID] })
}

// stableName identifies a node across edits of the topology. It is empty for a node with a generated name.
func (n *Node) stableName() string {
	switch {
	case n.Named:
		return n.Op.Name + " " + n.Name
	case n.Kind == Sink:
		return n.Op.Name
	}
	return ""
}

func stableNames(nodes []*Node) (names []string) {
	for _, n := range nodes {
		if name := n.stableName(); name != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// feeds returns the nearest stable names at or downstream of n.
func (g flowGraph) feeds(n *Node) []string {
	return stableNames(closure([]*Node{n}, func(n *Node) []*Node {
		if n.stableName() != "" {
			return nil
		}
		return g.children[n]
	}))
}

// others returns a hash of the stable names that are not at or downstream of n.
func (g flowGraph) others(n *Node) uint64 {
	downstream := idSet(closure([]*Node{n}, g.childrenOf))
	return flow.Digest(stableNames(filter(g.nodes, func(other *Node) bool { return !downstream[other.ID] }))...)
}

func (g flowGraph) candidates(site flow.FailureSite) []*Node {
	return filter(g.nodes, func(n *Node) bool { return n.Op.Name == site.Op && slices.Equal(g.feeds(n), site.Feeds) })
}

// FailureSite implements flow.Router.
func (p *Plan) FailureSite(topic string, node int) flow.FailureSite {
	g, n := p.flowFrom(topic), p.Nodes[node]
	site, upstream := g.siteOf(p.App, n), g.upstream(n)
	site.Others, site.Guards, site.Forks = g.others(n), guardNames(upstream), len(filter(upstream, (*Node).Forks))
	site.Repeats, site.Signed = p.unrepeatable(upstream, n), g.signed()
	return site
}

// signed returns a hash of the topic's signature, or 0 if it has none.
func (g flowGraph) signed() uint64 {
	for _, n := range g.nodes {
		if n.Kind == RepartitionSource && n.Twin.Signature != "" {
			return flow.Digest(n.Twin.Signature)
		}
	}
	return 0
}

func (g flowGraph) siteOf(app string, n *Node) flow.FailureSite {
	site := flow.FailureSite{App: app, Operator: n.Name, Op: n.Op.Name, Feeds: g.feeds(n)}
	candidates := g.candidates(site)
	site.Index, site.Count = slices.Index(candidates, n), len(candidates)
	return site
}

// guardNames names the guards that have accepted a record which passed nodes.
func guardNames(nodes []*Node) (names []string) {
	for _, n := range nodes {
		switch {
		case n.isGuard() && !n.isEitherOr():
			names = append(names, n.Name)
		case n.Properties().Input == Accepted:
			names = append(names, n.Parents[0].Name)
		}
	}
	return names
}

// find returns the operator of a site, or nil. If its consumers were renamed, added or removed, the rest of the topology identifies it.
func (g flowGraph) find(site flow.FailureSite) *Node {
	candidates := g.candidates(site)
	if len(candidates) == 0 {
		candidates = filter(g.nodes, func(n *Node) bool { return n.Op.Name == site.Op && g.others(n) == site.Others })
	}
	if len(candidates) != site.Count || site.Index < 0 || site.Index >= len(candidates) {
		return nil
	}
	return candidates[site.Index]
}

// targets finds the failed operator or, if it was replaced, the operators that it fed.
func (g flowGraph) targets(site flow.FailureSite) (targets []*Node) {
	if site.Op == "" {
		return filter(g.nodes, func(n *Node) bool { return n.Name == site.Operator })
	}
	if n := g.find(site); n != nil {
		return []*Node{n}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(site.Feeds))) {
		fed := filter(g.nodes, func(n *Node) bool { return n.stableName() == name })
		if len(fed) == 0 {
			return nil
		}
		targets = append(targets, fed...)
	}
	return targets
}
