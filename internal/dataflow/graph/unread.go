package graph

import "slices"

// findUnread notes what nobody looks at of the records that a source reads: their
// values, where all that follows counts them, and their keys as well, where only
// the results of the counts are told, since stores have keys of their own.
func (s *Sub) findUnread(source *Node) {
	counts := s.below[source.ID]
	source.ValueUnread = len(counts) > 0 && !slices.ContainsFunc(counts, func(n *Node) bool { return n.Kind != Stateful || n.Op != "count" })
	source.KeyUnread = source.ValueUnread && !slices.ContainsFunc(counts, func(n *Node) bool {
		return slices.ContainsFunc(s.below[n.ID], func(n *Node) bool { return n.Kind != Output })
	})
}
