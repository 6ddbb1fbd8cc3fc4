package graph

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
)

var errSharedStoreUnused = errors.New("no processor uses this shared store" + remedy.List(
	"add it to Operator.Shared of a processor",
	"remove it",
))

// unusedSharedStores returns the shared stores that no processor uses.
func (g *Graph) unusedSharedStores() (list []*Node) {
	for _, n := range g.Nodes {
		uses := func(other *Node) bool { return slices.Contains(other.SharedStores, n) }
		if n.IsSharedStore() && !slices.ContainsFunc(g.Nodes, uses) {
			list = append(list, n)
		}
	}
	return list
}

// linkSharedStores treats the shared stores of n as its children, so that they inherit its watermark lag, count in
// the ordering analysis, and expire nothing while a record for n awaits a flush.
func (s *Sub) linkSharedStores(n *Node) {
	for _, store := range n.SharedStores {
		s.children[n.ID] = append(s.children[n.ID], store)
		s.inheritFlushes(store, n)
		s.Delays[store.ID] = max(s.Delays[store.ID], s.Delays[n.ID])
	}
}
