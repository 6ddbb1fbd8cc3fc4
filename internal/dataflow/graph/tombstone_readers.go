package graph

import "slices"

// TombstoneReaders returns the state stores in which a tombstone of a source can delete rows: tables and the state of processors,
// also downstream of repartition topics. It leaves out what derives from a table, because that follows the table's rows.
func (p *Plan) TombstoneReaders(source *Node) (stores []*Node) {
	forwards := func(n *Node) bool {
		use := n.Properties().Tombstones
		return use == Forwards || use == Delegates
	}
	for _, n := range p.reachedThrough(source, forwards) {
		use := n.Properties().Tombstones
		if n.Kind == Stateful && (use == Applies || use == Delegates) {
			stores = append(stores, n)
		}
		stores = append(stores, n.SharedStores...)
	}
	return closure(stores, func(*Node) []*Node { return nil }) // several processors may share a store
}

// ReadsAsStream reports whether single records of a source affect the results, and not only the latest record of each key.
func (p *Plan) ReadsAsStream(source *Node) bool {
	emitsEachChange := func(n *Node) bool { return n.emitsEachChange() && slices.Contains(p.Upstream(n), source) }
	readers := p.reachedThrough(source, func(n *Node) bool { return n.Kind != Stateful })
	return slices.ContainsFunc(p.Nodes, emitsEachChange) || slices.ContainsFunc(readers, func(n *Node) bool {
		return n.Kind == Sink || n.Kind == Database || n.Kind == Stateful && !n.keepsLatest()
	})
}

// KeepsSourceKeys reports whether n is a table whose row keys are the record keys of source, byte for byte, with no state in between.
func (p *Plan) KeepsSourceKeys(n, source *Node) bool {
	return n.keepsLatest() && n.Store.Key == source.Key && !slices.ContainsFunc(p.Upstream(n)[1:], func(up *Node) bool {
		return up.KeyChanged || up.Kind == Stateful
	})
}

// reachedThrough returns the nodes downstream of a source, up to and including the first ones that do not pass.
func (p *Plan) reachedThrough(source *Node, passes func(*Node) bool) []*Node {
	g := p.flowFromNodes(source)
	return closure([]*Node{source}, func(n *Node) []*Node {
		switch {
		case n.Kind == RepartitionSink:
			return []*Node{n.Twin}
		case !passes(n):
			return nil
		}
		return g.childrenOf(n)
	})
}
