package graph

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// NamingOf says how the operator of a node names the records that it calls others for. Names must outlast changes to the
// topology: an operator without a name of its own is known by which of the calls it is that the records of a topic get to.
func (p *Plan) NamingOf(n *Node) *flow.Naming {
	above := n.above()
	naming := &flow.Naming{Numbers: map[string]int{}, IDs: map[string]string{}, Unnamed: p.unnamed(above)}
	if n.Named {
		naming.Operator = n.Name
	}
	for root := range above {
		if !root.isRoot() {
			continue
		}
		from := p.rootName(root)
		if root.Reader != nil && root.Reader.ID != "" {
			naming.IDs[from] = root.Reader.ID
		}
		for _, other := range p.Nodes[:n.ID] {
			if other.Redeclared != nil && other.Parents[0] == root && above[other] > 0 {
				naming.IDs[from] = other.Redeclared.ID
			}
			if !n.Named && other.Op == n.Op && other.above()[root] > 0 {
				naming.Numbers[from]++
			}
		}
	}
	return naming
}

func (p *Plan) rootName(root *Node) string {
	if root.Kind == Output {
		return flow.FinalsOf(root.Parents[0].Name)
	}
	return p.TopicOf(root)
}

// isRoot reports whether records are known by what they were when they left a node: they were read from a topic, or are the
// only result of a key and window.
func (n *Node) isRoot() bool {
	return n.Kind == Source || n.Kind == RepartitionSource || n.Op == "final"
}

// above counts the ways that records can come to a node from each of those that they pass, back to the roots.
func (n *Node) above() map[*Node]int {
	ways := map[*Node]int{}
	var visit func(n *Node)
	visit = func(n *Node) {
		parents := n.Parents
		if n.Op == "late" {
			parents = parents[:1] // late records pass the windows by
		}
		for _, parent := range parents {
			if parent == n.LooksInto {
				continue
			}
			if ways[parent]++; ways[parent] == 1 && !parent.isRoot() {
				visit(parent)
			}
		}
	}
	visit(n)
	return ways
}

// unnamed says why records cannot be told from each other, or not in the same way in every attempt, by what they were made of
// and which of its results they are; it is empty if they can.
func (p *Plan) unnamed(above map[*Node]int) string {
	for _, n := range p.Nodes {
		where := fmt.Sprintf("%s %s at %s", n.Op, n.Name, n.Where)
		switch ways := above[n]; {
		case ways == 0:
		case ways > 1 && n.Op != "split" && n.Op != "latest-version": // of their ways, each record takes one
			return "one record can come here in several ways from " + where
		case n.isRoot(), n.Kind != Stateful && !n.multiplies():
		case n.Kind == Stateful && (!n.selects() || len(n.roots()) > 1):
			return "what comes of a record at " + where + " depends on others, of which there may be more in another attempt"
		case n.multiplies() && n.seesTables():
			return "what " + where + " makes of a record depends on tables, which may have changed in another attempt"
		}
	}
	return ""
}

// selects reports whether all that an operator with a store does is to let records go on, or not.
func (n *Node) selects() bool {
	return slices.Contains([]string{"deduplicate", "latest-version", "newest"}, n.Op)
}

// multiplies reports whether a node without a store may make several records of one.
func (n *Node) multiplies() bool {
	return n.Kind == Stateless && (n.Op == "flat-map" || n.Op == "process")
}

// seesTables reports whether what comes to a node has been looked up in tables.
func (n *Node) seesTables() bool {
	for up := range n.above() {
		if !up.isRoot() && (up.LooksUp || len(up.Globals) > 0) {
			return true
		}
	}
	return false
}

func (n *Node) roots() (list []*Node) {
	for up := range n.above() {
		if up.isRoot() {
			list = append(list, up)
		}
	}
	return list
}
