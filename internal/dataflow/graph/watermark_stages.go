package graph

import "slices"

// A stream that joins a table, is repartitioned and joins the table again returns to the sub-topology that holds the table.
// With one watermark per task, event time would wait for itself. Such a sub-topology is therefore divided into stages: a
// node's stage grows with each feedback topic upstream of it, and a stage's watermark ignores the inputs of later stages.
// All other sub-topologies have only stage 0.

// assignStages finds the feedback topics and the stage of every node.
func (p *Plan) assignStages() {
	for _, n := range p.Nodes {
		n.Feedback = n.Kind == RepartitionSource && p.reaches(p.SubOf(n), p.Writer(n))
		n.Loops = n.Feedback && slices.ContainsFunc(p.Upstream(n.Twin), func(up *Node) bool { return p.SubOf(up) == p.SubOf(n) })
	}
	depths := map[*Node]int{}
	for _, s := range p.Subs {
		var levels []int
		for _, source := range s.dataSources() {
			levels = append(levels, feedbackDepth(source, depths))
		}
		slices.Sort(levels)
		levels = slices.Compact(levels)
		if s.LastStage = max(len(levels)-1, 0); s.LastStage == 0 {
			continue
		}
		s.Stages, s.TopicStages = map[int]int{}, map[string]int{}
		nodes := filter(p.Nodes, func(n *Node) bool { return p.SubOf(n) == s })
		for _, n := range nodes {
			stage, _ := slices.BinarySearch(levels, feedbackDepth(n, depths))
			for _, member := range append([]*Node{n}, n.SharedStores...) {
				s.Stages[member.ID] = max(s.Stages[member.ID], stage)
			}
		}
		for _, source := range s.Sources {
			s.TopicStages[p.TopicOf(source)] = s.Stages[source.ID]
		}
		for _, n := range nodes {
			p.adjustToStages(s, n)
		}
	}
}

// feedbackDepth returns the greatest number of feedback topics on a path to n.
func feedbackDepth(n *Node, known map[*Node]int) int {
	depth, ok := known[n]
	if ok {
		return depth
	}
	if n.Feedback {
		depth = feedbackDepth(n.Twin, known) + 1
	}
	for _, parent := range n.Parents {
		depth = max(depth, feedbackDepth(parent, known))
	}
	known[n] = depth
	return depth
}

// adjustToStages handles the operators that cannot simply follow the watermark of an early stage.
func (p *Plan) adjustToStages(s *Sub, n *Node) {
	receivers := closure([]*Node{n}, s.recordChildren)
	feedsTime := slices.ContainsFunc(receivers, func(to *Node) bool { return to != n && to.usesEventTime() })
	switch {
	case n.isTable() && !n.ClosesRows() && !feedsTime:
		p.deferExpiry(s, n, receivers)
	case n.Buffers() && s.Stages[n.ID] < s.LastStage && feedsTime:
		// Only the watermark of the last stage can queue up behind pending calls.
		s.Synchronous[n.ID] = true
	}
}

// deferExpiry moves a table to the last stage, so that rows and versions do not expire while a later stage may still look them up.
// The repartition sinks that receive its expired rows move with it, or their watermark would overtake those deletes. The sink of a
// feedback topic cannot move, because the last stage waits for that topic. If a late delete would matter there, the table stays.
func (p *Plan) deferExpiry(s *Sub, table *Node, receivers []*Node) {
	sinks := filter(receivers, func(n *Node) bool { return n.Kind == RepartitionSink && table.Store.TTL > 0 })
	if slices.ContainsFunc(sinks, func(sink *Node) bool { return sink.Twin.Feedback && p.feedsEventTime(sink) }) {
		return
	}
	s.Stages[table.ID] = s.LastStage
	for _, sink := range sinks {
		if !sink.Twin.Feedback {
			s.Stages[sink.ID] = s.LastStage
		}
	}
}

// feedsEventTime reports whether an operator downstream of a repartition sink uses event time.
func (p *Plan) feedsEventTime(sink *Node) bool {
	return slices.ContainsFunc(p.Nodes, func(n *Node) bool { return n.usesEventTime() && slices.Contains(p.Upstream(n), sink) })
}

// EarlierNodes returns the nodes of earlier stages that send records to a stage, or to a later one, without a topic in between.
func (p *Plan) EarlierNodes(s *Sub, stage int) []*Node {
	later := filter(p.Nodes, func(n *Node) bool { return p.SubOf(n) == s && s.Stages[n.ID] >= stage })
	upstream := closure(later, func(n *Node) []*Node { return n.Parents })
	return filter(upstream, func(n *Node) bool { return p.SubOf(n) == s && s.Stages[n.ID] < stage })
}

// feedsItself reports whether the records of a repartition topic return to the operators that write it. Operators that only
// join the same table do not count as connected.
func (p *Plan) feedsItself(sink *Node) bool {
	if !sink.Twin.Feedback {
		return false
	}
	next := map[*Node][]*Node{}
	for _, n := range p.Nodes {
		parents := n.recordParents()
		if n.Rows.Wrapper == SubscriberWrapper {
			parents = parents[:1] // the second is the right table
		}
		for _, parent := range slices.Concat(parents, n.SharedStores) {
			next[n], next[parent] = append(next[n], parent), append(next[parent], n)
		}
		if n.Kind == RepartitionSink {
			next[n] = append(next[n], n.Twin)
		}
	}
	return slices.Contains(closure([]*Node{sink.Twin}, func(n *Node) []*Node { return next[n] }), sink)
}

// feedbackPartitions returns the number of partitions of the feedback topics that s reads: that of its other inputs or, if it
// has none, of the nearest sub-topology upstream that has.
func (l *Layout) feedbackPartitions(s *Sub) (n int32) {
	for range l.plan.Subs {
		others := filter(s.dataSources(), func(source *Node) bool { return !source.Feedback || l.fixed(source) > 0 })
		for _, source := range others {
			n = max(n, l.Partitions(source))
		}
		if len(others) > 0 {
			break
		}
		first := slices.IndexFunc(s.Sources, func(source *Node) bool { return s.Stages[source.ID] == 0 && !source.ServesEdits() })
		s = l.plan.Writer(s.Sources[first])
	}
	return n
}

// unroll repeats legs once per feedback topic, since a record may pass them that much more often.
func unroll(legs []Leg) []Leg {
	rounds := 1
	for _, leg := range legs {
		rounds += len(filter(leg.Sub.Sources, func(n *Node) bool { return n.Feedback }))
	}
	return slices.Repeat(legs, rounds)
}
