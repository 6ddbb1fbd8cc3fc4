package graph

import "slices"

// A store may forget a row only when no record that is still held upstream of a lookup can ask for it. Edges of the graph do
// not express that, because a table is not downstream of the stream that looks it up. A record can be held in four ways:
//
//   - By a window or join, for a constant delay. delayExpiry gives the store at least that delay.
//   - By a window or timer that is due at the same watermark as the row. FiresAfter makes the store the later one.
//   - By Updates or MapAsync, until the next flush. delayExpiry makes the store flush them before it fires.
//   - By a MapDurable call, for any time. WaitsFor includes the store, so that the call limits its watermark.

// expiringTables returns the stores in which n looks up rows that the watermark removes.
func (n *Node) expiringTables() []*Node {
	tables := filter(n.Parents, func(parent *Node) bool { return parent == n.LookupTable || parent.isVersioned() })
	stores := closure(tables, func(derived *Node) []*Node {
		if derived.Kind == Stateful {
			return nil
		}
		return derived.Parents
	})
	return filter(stores, (*Node).ClosesByTime)
}

// ReceivesExpiries reports whether a tombstone that reaches n may stand for an expired row of a table upstream. Nothing in a record says
// so, because it may have passed a topic or a store.
func (n *Node) ReceivesExpiries() bool {
	upstream := closure(n.recordParents(), func(up *Node) []*Node {
		switch {
		case up.Kind == RepartitionSource:
			return []*Node{up.Twin}
		case up.Properties().Tombstones == Drops:
			return nil
		}
		return up.recordParents()
	})
	return slices.ContainsFunc(upstream, func(up *Node) bool { return up.isPlainTable() && up.ClosesByTime() })
}

// delayExpiry makes each expiring table wait for the streams that look it up, and passes its longer delay on to the nodes that
// receive its changes. A table cannot wait for a stream that is derived from its own changes, which would wait for it in turn.
func (s *Sub) delayExpiry(nodes []*Node) {
	s.readers = map[int][]*Node{}
	for _, n := range nodes {
		for _, table := range n.expiringTables() {
			s.inheritFlushes(table, n)
			if reader := n.Parents[0]; table.isVersioned() {
				s.readers[table.ID] = append(s.readers[table.ID], n) // the join buffers the records itself
			} else if !slices.Contains(closure([]*Node{reader}, s.FiresAfter), table) {
				s.readers[table.ID] = append(s.readers[table.ID], reader)
			}
		}
	}
	for changed := len(s.readers) > 0; changed; {
		changed = false
		for _, n := range filter(nodes, func(n *Node) bool { return !n.isVersioned() }) { // it derives its own lag from Delays
			for _, before := range s.FiresAfter(n) {
				if delay := s.Delays[before.ID] + before.Delay; delay > s.Delays[n.ID] {
					s.Delays[n.ID], changed = delay, true
				}
			}
			for _, store := range n.SharedStores {
				s.Delays[store.ID] = max(s.Delays[store.ID], s.Delays[n.ID])
			}
		}
	}
}

// FiresAfter returns the nodes that must have emitted everything that is due at a watermark before n fires at it. The
// relation has no cycles.
func (s *Sub) FiresAfter(n *Node) []*Node {
	before := append(n.recordParents(), s.readers[n.ID]...)
	for _, table := range filter(n.Parents, (*Node).isVersioned) { // an as-of join needs the versions, but not their expiry
		before = append(before, table.Parents...)
	}
	return before
}

// WaitsFor returns the nodes, by ID, whose event time must not pass a record that from holds: from itself, the nodes downstream
// of it, and the expiring tables that they look up, together with everything downstream of those.
func (s *Sub) WaitsFor(from *Node) map[int]bool { return idSet(s.waiting([]*Node{from})) }

// WaitsForUpdates is like WaitsFor, for the changes that table holds for its update stream, or the records that it Combines. It returns
// nil if none of the nodes uses event time, or stamps its records with a watermark.
func (s *Sub) WaitsForUpdates(table *Node) map[int]bool {
	nodes := s.waiting(filter(s.children[table.ID], func(n *Node) bool { return n.FromUpdates || table.Combines }))
	needsWatermark := func(n *Node) bool { return !n.ignoresWatermark() || n.Kind == RepartitionSink && n.Ordered }
	if !slices.ContainsFunc(nodes, needsWatermark) {
		return nil
	}
	return idSet(nodes)
}

func (s *Sub) waiting(from []*Node) []*Node {
	return closure(from, func(n *Node) []*Node {
		next := slices.Clone(s.children[n.ID])
		for _, child := range s.children[n.ID] {
			if len(child.Parents) > 0 && child.Parents[0] == n {
				next = append(next, child.expiringTables()...)
			}
		}
		return next
	})
}
