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
	case len(parents) == 1:
		return !n.makesDurableCalls() && parents[0].HasOnePath()
	}
	return n.Kind == Source
}

func (n *Node) joinsBranches() bool     { return len(n.recordParents()) > 1 }
func (n *Node) makesDurableCalls() bool { return n.MakesCalls() && !n.Buffers() }
