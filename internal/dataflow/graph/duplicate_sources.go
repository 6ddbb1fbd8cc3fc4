package graph

import "fmt"

// Redeclare adds a node for another declaration of the topic that source reads. The topic is still consumed once, by the
// same tasks, and the generated names of other nodes do not shift.
func (g *Graph) Redeclare(source *Node, r *Reader) *Node {
	earlier := filter(g.Nodes, func(n *Node) bool { return n.Redeclared != nil && n.Parents[0] == source })
	n := g.Add(Stateless, OpSource, "", source)
	n.Name, n.Named, n.Topic, n.Redeclared = fmt.Sprintf("%s#%d", source.Topic, len(earlier)+2), true, source.Topic, r
	n.Use()
	g.redeclared++
	return n
}

// readerOf returns the declaration of a source through which its records reach n.
func (n *Node) readerOf(source *Node) *Reader {
	for _, up := range closure([]*Node{n}, (*Node).recordParents) {
		if up.Redeclared != nil && up.Parents[0] == source {
			return up.Redeclared
		}
	}
	return source.Reader
}
