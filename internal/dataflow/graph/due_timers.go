package graph

import "slices"

// ProtectsDueTimers reports whether a record that would erase a timer of the processor n may make that fire ahead of the task's watermark.
// It must not if an operator of the task may still hold an earlier record for the same key. A processor upstream counts as one, unless it
// tells of the timers that a record has passed, by lowering flow.Context.Others.
func (n *Node) ProtectsDueTimers() bool {
	upstream := n.upstreamInTask()
	has := func(matches func(*Node) bool) bool { return slices.ContainsFunc(upstream, matches) }
	hasSlowerBranch := has((*Node).joinsBranches) && has((*Node).EmitsAtDeadlines)
	hasSilentTimers := has(func(up *Node) bool { return up.IsProcessor() && up.EmitsAtDeadlines() && !up.hasOrderedTimers() })
	changesKey := has(func(up *Node) bool { return up.KeyChanged })
	passesCalls := func(up *Node) bool { // MapDurable keeps only the order of its own records, and only for each key
		return (changesKey || up.joinsBranches()) && slices.ContainsFunc(up.upstreamInTask(), (*Node).makesDurableCalls)
	}
	return n.hasOrderedTimers() && !hasSlowerBranch && !hasSilentTimers && !has(passesCalls)
}

// RecordsPassTimers reports whether the processor n can receive records while its watermark is held back, and its timers depend on their
// order.
func (n *Node) RecordsPassTimers() bool {
	holdsBack := func(up *Node) bool {
		return up.Kind == RepartitionSource && up.Ordered || up.makesDurableCalls() || up.joinsBranches()
	}
	return n.hasOrderedTimers() && slices.ContainsFunc(n.upstreamInTask(), holdsBack)
}

// HidesTimers reports whether the processor n has timers, and feeds those of another task, which takes its records to be in order. A
// repartition topic cannot tell that task of a timer that a record has passed.
func (n *Node) HidesTimers() bool { return n.feedsOtherTimers && n.HasOnePath() }

func (p *Plan) feedsOtherTimers(n *Node) bool {
	return n.hasOrderedTimers() && p.Feeds(n, func(to *Node) bool { return to.hasOrderedTimers() && p.SubOf(to) != p.SubOf(n) })
}

// hasOrderedTimers is false if the timers close windows.
func (n *Node) hasOrderedTimers() bool {
	return n.hasVariable("timer") && n.dependsOnOrder() && !n.Derived
}

func (n *Node) upstreamInTask() []*Node { return closure(n.recordParents(), (*Node).recordParents) }

// HasOnePath reports whether all records of n come from one source topic, by one path that keeps their order.
func (n *Node) HasOnePath() bool {
	switch parents := n.recordParents(); {
	case n.Kind == RepartitionSource:
		return n.Ordered && n.Twin.HasOnePath()
	case len(parents) > 0 && !n.joinsBranches():
		return !n.makesDurableCalls() && parents[0].HasOnePath()
	}
	return n.Kind == Source
}

// joinsBranches reports whether the records of n arrive by several paths that may overtake each other. The branches of a Split that are
// merged again count as one path, unless one of them can hold a record.
func (n *Node) joinsBranches() bool {
	parents := n.recordParents()
	if len(parents) < 2 || !n.merges() {
		return len(parents) > 1
	}
	feeds := map[*Node]int{} // the number of parents
	for _, parent := range parents {
		for _, up := range closure([]*Node{parent}, (*Node).recordParents) {
			feeds[up]++
		}
	}
	for up, count := range feeds {
		if count < len(parents) && (up.Kind == Source || up.Kind == RepartitionSource || up.Store != nil || up.MakesCalls()) {
			return true
		}
	}
	return false
}

func (n *Node) makesDurableCalls() bool { return n.MakesCalls() && !n.Buffers() }
