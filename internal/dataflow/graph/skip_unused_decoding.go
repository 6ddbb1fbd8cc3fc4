package graph

import "slices"

// markSkipDecode determines whether a source can skip deserialization. Values are not needed if the source feeds only
// counts. Keys are not needed either if those counts feed only Output nodes, which get their keys from the store.
func (s *Sub) markSkipDecode(source *Node) {
	counts := s.children[source.ID]
	source.ValueUnread = len(counts) > 0 && !slices.ContainsFunc(counts, func(n *Node) bool { return n.Properties().Values != Unread })
	source.KeyUnread = source.ValueUnread && !slices.ContainsFunc(counts, func(n *Node) bool {
		return slices.ContainsFunc(s.children[n.ID], func(n *Node) bool { return n.Kind != Output })
	})
}
