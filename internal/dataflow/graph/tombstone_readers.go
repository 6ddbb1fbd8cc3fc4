package graph

import "slices"

// TombstoneReaders returns the state stores in which a tombstone of a source can delete rows: tables and the state of processors,
// also downstream of repartition topics. It leaves out what derives from a table, because that follows the table's rows.
func (p *Plan) TombstoneReaders(source *Node) (stores []*Node) {
	for _, n := range p.reachedByTombstones(source) {
		switch {
		case n.materializesInput():
			stores = append(stores, n)
		case n.Op == "process":
			stores = append(append(stores, n), n.SharedStores...)
		}
	}
	return closure(stores, func(*Node) []*Node { return nil }) // several processors may share a store
}

// ReadsAsStream reports whether single records of a source affect the results, and not only the latest record of each key.
func (p *Plan) ReadsAsStream(source *Node) bool {
	emitsEachChange := func(n *Node) bool { return n.Op == TableChanges && slices.Contains(p.Upstream(n), source) }
	return slices.ContainsFunc(p.Nodes, emitsEachChange) || slices.ContainsFunc(p.reachedByTombstones(source), func(n *Node) bool {
		return n.Kind == Sink || n.Kind == Database || n.Kind == Stateful && !n.keepsLatestRecord()
	})
}

// KeepsSourceKeys reports whether n is a table whose row keys are the record keys of source, byte for byte, with no state in between.
func (p *Plan) KeepsSourceKeys(n, source *Node) bool {
	return n.keepsLatestRecord() && n.Store.Key == source.Key && !slices.ContainsFunc(p.Upstream(n)[1:], func(up *Node) bool {
		return up.KeyChanged || up.Kind == Stateful
	})
}

// reachedByTombstones returns the nodes that receive the tombstones of a source, including the stores that consume or drop them.
func (p *Plan) reachedByTombstones(source *Node) []*Node {
	g := p.flowFromNodes(source)
	return closure([]*Node{source}, func(n *Node) []*Node {
		switch {
		case n.Kind == RepartitionSink:
			return []*Node{n.Twin}
		case n.Kind == Stateful && !n.forwardsTombstones():
			return nil
		}
		return g.childrenOf(n)
	})
}

func (n *Node) keepsLatestRecord() bool { return n.Op == "table" || n.Op == "to-table" }
func (n *Node) materializesInput() bool { return n.keepsLatestRecord() || n.Op == "to-versioned-table" }

// forwardsTombstones reports whether a stateful operator can pass a tombstone of its input on.
func (n *Node) forwardsTombstones() bool {
	return slices.Contains([]string{"process", "deduplicate", "latest-version", "newest", "sort-by-time", MapDurable}, n.Op)
}
