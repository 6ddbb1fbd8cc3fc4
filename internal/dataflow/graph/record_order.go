package graph

import (
	"math"
	"slices"
)

// Merging the writers of a repartition topic by time costs memory and CPU, and so does firing one deadline at a time. The planner
// therefore marks where order can change a result. None of the marks is stored, or part of the fingerprint.

// markOrder sets the fields about order in all sub-topologies, sources and repartition sinks.
func (p *Plan) markOrder() {
	marked := map[*Sub]bool{}
	for _, s := range p.Subs {
		p.markOrderOf(s, marked)
	}
}

// markOrderOf marks the readers of the topics that s writes, and then s.
func (p *Plan) markOrderOf(s *Sub, marked map[*Sub]bool) {
	if marked[s] {
		return
	}
	marked[s] = true
	for _, sink := range s.Repartitions {
		sink.Ordered = false
		if reader := p.reader(sink); reader != nil && !sink.Twin.Feedback { // on a cycle, a reader would wait for itself
			p.markOrderOf(reader, marked)
			sink.Ordered = reader.Ordered && !sink.Twin.OrderWaived
			if sink.Ordered && (reader.OrderedDeadlines || reader.FeedsOrderedDeadlines) {
				s.FeedsOrderedDeadlines = true
			}
		}
		sink.Twin.Ordered = sink.Ordered
	}
	s.Ordered = len(p.OrderDependents(s)) > 0
	s.OrderedDeadlines = slices.ContainsFunc(s.Stores, s.hasOrderedDeadlines)
	s.findOvertaking(filter(p.Nodes, func(n *Node) bool { return p.SubOf(n) == s && n.Buffers() }))
	for _, n := range s.Stores {
		n.feedsOtherTimers = p.feedsOtherTimers(n)
	}
	for _, source := range s.Sources {
		source.FeedsTable = p.feedsTable(source)
		source.FollowsDeadlines = source.Kind == RepartitionSource && p.followsDeadlines(source)
	}
}

// WritesOrdered reports whether s writes a repartition topic whose order is kept.
func (s *Sub) WritesOrdered() bool {
	return slices.ContainsFunc(s.Repartitions, func(n *Node) bool { return n.Ordered })
}

// OrderDependents returns the nodes that make a sub-topology ordered.
func (p *Plan) OrderDependents(s *Sub) []*Node {
	return filter(p.Nodes, func(n *Node) bool { return p.SubOf(n) == s && n.dependsOnOrder() && !n.copiesUpdates() })
}

// copiesUpdates reports whether n is a table of the Updates of another. It ends with their last, in whatever order the task reads.
func (n *Node) copiesUpdates() bool {
	if !n.keepsLatest() || !n.ignoresWatermark() {
		return false
	}
	up := n.Parents[0]
	for up.Kind == Stateless && len(up.Parents) == 1 {
		up = up.Parents[0]
	}
	return up.FromUpdates
}

func (n *Node) dependsOnOrder() bool {
	switch order := n.Properties().Order; {
	case n.Kind == RepartitionSink:
		return n.Ordered
	case order == Publishes:
		return n.receivesInputOrder()
	default:
		return order == Depends
	}
}

// receivesInputOrder reports whether the order of the records that reach n follows the order in which its task reads them.
func (n *Node) receivesInputOrder() bool {
	upstream := closure(n.recordParents(), func(up *Node) []*Node {
		if up.Properties().Order == Commutes {
			return nil
		}
		return up.recordParents()
	})
	return slices.ContainsFunc(upstream, func(up *Node) bool { return up.Kind == Source || up.Kind == RepartitionSource })
}

// hasOrderedDeadlines reports whether it matters between which records the event-time deadlines of a store fire.
func (s *Sub) hasOrderedDeadlines(store *Node) bool {
	if store.IsProcessor() && !store.isGuard() && store.dependsOnOrder() { // even without timers, it can read the watermark
		return true
	}
	downstream := closure(s.recordChildren(store), s.recordChildren)
	showsOrder := func(n *Node) bool { return n.dependsOnOrder() || n.merges() || n.isStreamJoin() }
	return store.EmitsAtDeadlines() && (store.IsProcessor() || slices.ContainsFunc(downstream, showsOrder))
}

// EmitsAtDeadlines reports whether the watermark can make n emit results, or the deletions of expired rows.
func (n *Node) EmitsAtDeadlines() bool {
	return n.Properties().Watermark == Fires || n.isPlainTable() && n.ClosesByTime()
}

// AllFiringBefore returns the nodes, by ID, that n FiresAfter, directly or not.
func (s *Sub) AllFiringBefore(n *Node) map[int]bool {
	return idSet(closure(s.FiresAfter(n), s.FiresAfter))
}

// recordChildren returns the nodes to which n sends records, without those that only look it up.
func (s *Sub) recordChildren(n *Node) []*Node {
	return filter(s.children[n.ID], func(child *Node) bool { return child.LookupTable != n && !n.isVersioned() })
}

func (p *Plan) feedsTable(source *Node) bool {
	s := p.SubOf(source)
	reachesTable := false
	for _, n := range closure([]*Node{source}, s.recordChildren) {
		if n.isLookup() {
			return false
		}
		reachesTable = reachesTable || slices.ContainsFunc(s.children[n.ID], (*Node).isLookup)
	}
	return reachesTable
}

func (n *Node) isLookup() bool { return n.Properties().Input == Lookup }

func (p *Plan) followsDeadlines(source *Node) bool {
	writer := p.Writer(source)
	return slices.ContainsFunc(p.Subs, func(s *Sub) bool {
		return slices.ContainsFunc(s.Stores, (*Node).ClosesByTime) && p.reaches(s, writer)
	})
}

// WriterBound is like Sub.Bound, for the watermark of a repartition source.
func (p *Plan) WriterBound(source *Node) int64 {
	writer := p.Writer(source)
	return writer.Bound + writer.Delays[source.Twin.ID]
}

// findBounds sets Sub.Bound. Each round follows one more repartition topic.
func (p *Plan) findBounds() {
	known := map[*Sub]bool{}
	for range p.Subs {
		for _, s := range p.Subs {
			least := int64(math.MaxInt64)
			for _, n := range filter(s.Sources, func(n *Node) bool { return n.Reader != nil && !n.LookupOnly }) {
				if n.Kind == Source {
					least = min(least, n.Reader.Strategy.BoundMs())
				} else if known[p.Writer(n)] {
					least = min(least, p.WriterBound(n))
				}
			}
			if least != math.MaxInt64 {
				s.Bound, known[s] = least, true
			}
		}
	}
}
