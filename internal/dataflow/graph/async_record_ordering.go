package graph

import "slices"

// keepOrder prevents other records from overtaking those buffered in the asynchronous operator h. Sources and stores
// that share an order-sensitive downstream node with h must flush h first. If h's own input can reach its downstream
// nodes by another path, h must run synchronously.
func (s *Sub) keepOrder(h *Node) {
	results := s.Reached(h, nil)
	delete(results, h.ID)
	for _, from := range append(append([]*Node{}, s.Sources...), s.Stores...) {
		if results[from.ID] != nil {
			continue
		}
		isUpstream := s.Reached(from, nil)[h.ID] != nil
		for id, n := range s.Reached(from, func(n *Node) bool { return n == h }) {
			switch {
			case results[id] == nil:
			case isUpstream:
				s.Synchronous[h.ID] = true
			case n.isOrderSensitive():
				s.flushBefore(from.ID, h.ID)
			}
		}
	}
}

// findOvertaking finds the asynchronous operators whose records those of each source or store can overtake on the way to a sink. keepOrder
// allows that, to keep the calls concurrent. A task that must repeat its order in a replay flushes these operators too.
func (s *Sub) findOvertaking(async []*Node) {
	s.Overtakes = map[int][]*Node{}
	for _, h := range async {
		results := s.Reached(h, nil)
		for _, from := range slices.Concat(s.Sources, s.Stores) {
			reached := s.Reached(from, nil)
			isShared := func(sink *Node) bool {
				return reached[sink.ID] != nil && results[sink.ID] != nil && sink.dependsOnOrder()
			}
			if results[from.ID] == nil && reached[h.ID] == nil && slices.ContainsFunc(s.Sinks, isShared) {
				s.Overtakes[from.ID] = append(s.Overtakes[from.ID], h)
			}
		}
	}
}

// Reached returns from and the nodes downstream of it, by ID. Traversal does not continue past a node for which end
// returns true.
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
		for _, child := range s.children[n.ID] {
			visit(child)
		}
	}
	visit(from)
	return seen
}

// isOrderSensitive reports whether n depends on the relative order of records from different inputs. Plain sinks do
// not, since Kafka guarantees no order across partitions.
func (n *Node) isOrderSensitive() bool {
	return n.Kind == Stateful || n.Kind == RepartitionSink || n.Kind == Database || n.Buffers() || n.LooksUp()
}
