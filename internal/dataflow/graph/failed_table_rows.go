package graph

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// StoredTables implements flow.MarkRouter.
func (p *Plan) StoredTables(node int) (tables []int) {
	closure(p.Nodes[node].Parents, func(n *Node) []*Node {
		if n.Kind == Stateful {
			tables = append(tables, n.ID)
			return nil
		}
		return n.Parents
	})
	return tables
}

// MarkSite implements flow.MarkRouter.
func (p *Plan) MarkSite(table, node int) flow.FailureSite {
	return p.flowFromNodes(p.Nodes[table]).siteOf(p.App, p.Nodes[node])
}

// MarkedNode implements flow.MarkRouter.
func (p *Plan) MarkedNode(table string, site flow.FailureSite) int {
	g := p.flowFromNodes(filter(p.Nodes, func(n *Node) bool { return n.Kind == Stateful && n.Name == table })...)
	if candidates := g.candidates(site); len(candidates) == site.Count && site.Index >= 0 && site.Index < len(candidates) {
		return candidates[site.Index].ID
	}
	// The operator may have gained or lost a consumer.
	similar := filter(g.nodes, func(n *Node) bool {
		return n.Op.Name == site.Op && slices.ContainsFunc(g.feeds(n), func(name string) bool { return slices.Contains(site.Feeds, name) })
	})
	if len(similar) == 1 && site.Count == 1 {
		return similar[0].ID
	}
	return -1
}
