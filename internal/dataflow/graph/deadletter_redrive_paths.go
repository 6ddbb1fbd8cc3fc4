package graph

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Forks reports whether a node can emit several records for one source record.
func (n *Node) Forks() bool { return n.emitsMany() || n.Rejoins() }

// Rejoins reports whether a node is a Merge or cogroup that one record can reach through several inputs.
func (n *Node) Rejoins() bool {
	if !n.merges() {
		return false
	}
	for up, paths := range n.upstreamPaths() {
		if paths > 1 && !up.isEitherOr() {
			return true
		}
	}
	return false
}

// A flowGraph holds the nodes that the records of one topic can reach within a task, and the edges that they take.
type flowGraph struct {
	nodes             []*Node // in the order of their IDs
	parents, children map[*Node][]*Node
}

func (p *Plan) flowFrom(topic string) flowGraph {
	return p.flowFromNodes(filter(p.Nodes, func(n *Node) bool {
		return (n.Kind == Source || n.Kind == RepartitionSource) && p.TopicOf(n) == topic
	})...)
}

func (p *Plan) flowFromNodes(sources ...*Node) flowGraph {
	g := flowGraph{parents: map[*Node][]*Node{}, children: map[*Node][]*Node{}}
	for _, n := range p.Nodes {
		for _, parent := range n.recordParents() {
			g.children[parent] = append(g.children[parent], n)
		}
	}
	g.nodes = closure(sources, g.childrenOf)
	for _, n := range g.nodes {
		for _, child := range g.children[n] {
			g.parents[child] = append(g.parents[child], n)
		}
	}
	return g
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

// feeds returns the nearest stable names at or downstream of n.
func (g flowGraph) feeds(n *Node) (names []string) {
	closure([]*Node{n}, func(n *Node) []*Node {
		if name := n.stableName(); name != "" {
			names = append(names, name)
			return nil
		}
		return g.children[n]
	})
	slices.Sort(names)
	return slices.Compact(names)
}

func (g flowGraph) candidates(site flow.FailureSite) []*Node {
	return filter(g.nodes, func(n *Node) bool { return n.Op.Name == site.Op && slices.Equal(g.feeds(n), site.Feeds) })
}

// guards returns the names of the guards that must let a record pass again for it to reach targets. A guard upstream of
// a windowed aggregate that already includes the record is not among them.
func (g flowGraph) guards(targets ...*Node) (names []string) {
	upstream := g.upstream(targets...)
	isLate := func(n *Node) bool { return n.Properties().Input == LateRecords && slices.Contains(upstream, n) }
	aggregates := filter(upstream, func(n *Node) bool {
		return n.isTable() && !n.isPlainTable() && !slices.ContainsFunc(g.children[n], isLate)
	})
	closed := idSet(closure(aggregates, g.parentsOf))
	for _, n := range upstream {
		if !closed[n.ID] {
			names = append(names, n.guardName()...)
		}
	}
	return names
}

// guardName names the guard whose accepted records leave through n, if there is one.
func (n *Node) guardName() []string {
	switch {
	case n.isGuard() && !n.isEitherOr():
		return []string{n.Name}
	case n.Properties().Input == Accepted:
		return []string{n.Parents[0].Name}
	}
	return nil
}

// FailureSite implements flow.Router.
func (p *Plan) FailureSite(topic string, node int) flow.FailureSite {
	g, n := p.flowFrom(topic), p.Nodes[node]
	site := g.siteOf(p.App, n)
	site.Guards, site.Forks = g.guards(n), len(filter(g.upstream(n), (*Node).Forks))
	return site
}

func (g flowGraph) siteOf(app string, n *Node) flow.FailureSite {
	site := flow.FailureSite{App: app, Operator: n.Name, Op: n.Op.Name, Feeds: g.feeds(n)}
	candidates := g.candidates(site)
	site.Index, site.Count = slices.Index(candidates, n), len(candidates)
	return site
}

// targets finds the failed operator or, if it was replaced, the operators that it fed.
func (g flowGraph) targets(site flow.FailureSite) (targets []*Node) {
	if site.Op == "" {
		return filter(g.nodes, func(n *Node) bool { return n.Name == site.Operator })
	}
	if candidates := g.candidates(site); len(candidates) == site.Count && site.Index >= 0 && site.Index < len(candidates) {
		return []*Node{candidates[site.Index]}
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

// RouteTo implements flow.Router.
func (p *Plan) RouteTo(topic string, site flow.FailureSite) *flow.Route {
	g := p.flowFrom(topic)
	targets := g.targets(site)
	r := &flow.Route{Site: site, Fork: -1, Unresolved: len(targets) == 0}
	guards := site.Guards
	if site.Op == "" {
		guards = g.guards(targets...)
	}
	r.Guards = idSet(filter(g.nodes, func(n *Node) bool {
		// If nothing is known about the failure, a duplicate is better than a lost record.
		return n.isGuard() && (slices.Contains(guards, n.Name) || r.Unresolved && site.Op == "")
	}))
	if r.Unresolved {
		r.Path, r.Open = idSet(g.nodes), idSet(g.nodes)
		return r
	}
	upstream := g.upstream(targets...)
	r.Path, r.Policy = idSet(slices.Concat(upstream, targets)), targets[0].Policy
	g.selectApplied(r, upstream, targets)
	g.selectPart(r, upstream, targets)
	var otherwise []*Node
	for _, n := range upstream {
		switch {
		case n.isTable(): // everything derived from a table must see each of its changes
			targets = append(targets, filter(g.children[n], func(child *Node) bool { return child.Kind != Output })...)
		case n.isEitherOr() && (r.Exact[n.ID] || !slices.ContainsFunc(g.upstream(n), (*Node).Forks)):
			// The record may be edited or stale by now, and the other side has not seen it.
			otherwise = append(otherwise, filter(g.children[n], func(child *Node) bool { return !r.Path[child.ID] })...)
		}
	}
	r.Path, r.Otherwise = idSet(slices.Concat(upstream, targets)), idSet(otherwise)
	r.Open = idSet(closure(slices.Concat(targets, otherwise), func(n *Node) []*Node {
		// Each declaration of a topic decodes the record, and fails, on its own.
		return filter(g.children[n], func(child *Node) bool { return child.Redeclared == nil || site.Op == "" })
	}))
	return r
}

// combinesRecords reports whether a node's output for a record may depend on the records that it has stored.
func (n *Node) combinesRecords() bool {
	return n.Kind == Stateful && !n.isGuard() && !n.MakesCalls()
}

// selectApplied finds the stateful operators that processed the record before it failed. A plain table emits its current
// row instead of applying the record again.
func (g flowGraph) selectApplied(r *flow.Route, upstream, targets []*Node) {
	r.Applied = idSet(filter(upstream, func(n *Node) bool { return n.isPlainTable() || n.Rows.Ranking != nil }))
	// A target other than the failed operator is downstream of the failure, and has not seen the record.
	failed := filter(targets, func(n *Node) bool {
		return n.isStreamJoin() && n.Name == r.Site.Operator && (r.Site.Pair != 0 || r.Site.Op == "")
	})
	passed := slices.Concat(upstream, failed)
	if joins := filter(passed, (*Node).isStreamJoin); len(joins) == 1 && r.Site.Pair != 0 {
		r.Applied[joins[0].ID] = true
	}
	for _, n := range passed {
		exact := r.Applied[n.ID] && (n.isStreamJoin() || r.Site.Marked)
		if n.combinesRecords() && !exact {
			r.Inexact = append(r.Inexact, n.Name)
		}
	}
}

// selectPart restricts a route to the one output of its forks that failed, if that output can be identified: the forks
// must be the same, and their outputs must not depend on state.
func (g flowGraph) selectPart(r *flow.Route, upstream, targets []*Node) {
	forks := filter(upstream, (*Node).Forks)
	if len(forks) == 0 || len(forks) != r.Site.Forks ||
		slices.ContainsFunc(upstream, func(n *Node) bool {
			return n.combinesRecords() && !(n.isStreamJoin() && r.Applied[n.ID])
		}) {
		return
	}
	undecided := closure(forks, g.parentsOf)
	r.Exact = idSet(filter(slices.Concat(upstream, targets), func(n *Node) bool { return !slices.Contains(undecided, n) }))
	if !slices.ContainsFunc(undecided, func(n *Node) bool { return n.Rejoins() || n.MakesCalls() && n.ID > forks[0].ID }) {
		r.Fork = forks[0].ID
	}
}
