package graph

import (
	"errors"
	"slices"
)

// SharedStore is the Op of a store that processors share: it has no parents.
const SharedStore = "store"

var errNotShared = errors.New("no processor uses it: give it to some, by Operator.Shared, or leave it out")

// unshared returns the stores that no processor uses.
func (g *Graph) unshared() (list []*Node) {
	for _, n := range g.Nodes {
		uses := func(other *Node) bool { return slices.Contains(other.Shares, n) }
		if n.Op == SharedStore && !slices.ContainsFunc(g.Nodes, uses) {
			list = append(list, n)
		}
	}
	return list
}

// share lets stores that n uses come after it: what holds back n's input holds them back,
// and records that come to n meet there what comes to others.
func (s *Sub) share(n *Node) {
	for _, store := range n.Shares {
		s.below[n.ID] = append(s.below[n.ID], store)
		s.Holds[store.ID] = max(s.Holds[store.ID], s.Holds[n.ID])
	}
}
