package graph

import (
	"cmp"
	"slices"
)

// closure returns start and all nodes that next leads to from there, in the order of their IDs.
func closure(start []*Node, next func(*Node) []*Node) (list []*Node) {
	seen := map[*Node]bool{}
	for queue := slices.Clone(start); len(queue) > 0; queue = queue[1:] {
		if n := queue[0]; !seen[n] {
			seen[n] = true
			list, queue = append(list, n), append(queue, next(n)...)
		}
	}
	slices.SortFunc(list, func(a, b *Node) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

func filter(nodes []*Node, keep func(*Node) bool) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !keep(n) })
}

func idSet(nodes []*Node) map[int]bool {
	set := make(map[int]bool, len(nodes))
	for _, n := range nodes {
		set[n.ID] = true
	}
	return set
}

// recordParents returns the parents that send records to n, without the tables that n only looks up.
func (n *Node) recordParents() []*Node {
	return filter(n.Parents, func(parent *Node) bool { return parent != n.LookupTable && !parent.isVersioned() })
}
