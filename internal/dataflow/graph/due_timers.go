package graph

import "slices"

// ProtectsDueTimers reports whether a record that would erase a timer of the processor n may make that fire ahead of the task's watermark.
// It must not if the timers close windows, or if an operator of the task may still hold an earlier record for n.
func (n *Node) ProtectsDueTimers() bool {
	upstream := closure(n.recordParents(), (*Node).recordParents)
	hasSlowerBranch := slices.ContainsFunc(upstream, (*Node).joinsBranches) && slices.ContainsFunc(upstream, (*Node).EmitsAtDeadlines)
	mayBeOvertaken := hasSlowerBranch || slices.ContainsFunc(upstream, (*Node).makesDurableCalls)
	return n.hasVariable("timer") && n.dependsOnOrder() && !n.Derived && !mayBeOvertaken
}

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
