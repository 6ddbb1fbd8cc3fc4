package graph

// keepOrder plans what makes results of h, which holds records back, meet others as
// if they had never waited. Records of other inputs, and closings, that get to
// where its results go, and to where the order matters, have to wait until it has
// sent on what it holds. What gets there from the same records by another way
// cannot wait: h must then take them in turn.
func (s *Sub) keepOrder(h *Node) {
	results := s.Reached(h, nil)
	delete(results, h.ID)
	for _, from := range append(append([]*Node{}, s.Sources...), s.Stores...) {
		if results[from.ID] != nil {
			continue
		}
		above := s.Reached(from, nil)[h.ID] != nil
		for id, n := range s.Reached(from, func(n *Node) bool { return n == h }) {
			switch {
			case results[id] == nil:
			case above:
				s.InTurn[h.ID] = true
			case n.ordered():
				s.flushBefore(from.ID, h.ID)
			}
		}
	}
}

// Reached are the nodes that records get to from one, itself included. They go no
// further where end says so.
func (s *Sub) Reached(from *Node, end func(*Node) bool) map[int]*Node {
	seen := map[int]*Node{}
	var visit func(n *Node)
	visit = func(n *Node) {
		if seen[n.ID] != nil {
			return
		}
		seen[n.ID] = n
		if end != nil && end(n) {
			return
		}
		for _, child := range s.below[n.ID] {
			visit(child)
		}
	}
	visit(from)
	return seen
}

// ordered reports whether what a node does depends on the order of records from
// several inputs. Between the partitions of topics there is none.
func (n *Node) ordered() bool {
	return n.Kind == Stateful || n.Kind == RepartitionSink || n.Kind == Database || n.HoldsBack || n.LooksUp
}
