package graph

import (
	"maps"
	"slices"
	"time"
)

// A Selection says what each node of a plan does in the side run of a backfill. All sets hold node IDs.
//
// A store that runs is one of three things. It is filled, and its rows go to the application. It is copied from the changelog that the
// application keeps, so that nothing upstream of it has to run. Or it is recomputed from its inputs and then discarded.
type Selection struct {
	Runs     map[int]bool
	Filled   map[int]bool // stores, and sinks that receive their past
	Copied   map[int]bool
	Existing map[int]bool // stores, sinks and repartition sinks of the deployed release, whether or not they run
	Retimed  map[int]bool // sources, stores and repartition sinks whose watermark is derived otherwise than in the deployed release
	Since    time.Time    // see Backfill
	Options  BackfillOptions
	// Skipped holds, for deployed stores that began late, the frontier up to which they have emitted nothing.
	Skipped map[int]int64

	plan      *Plan
	declared  []*Node
	receivers map[*Node][]*Node // see Plan.receivers
	needsPast map[int]bool      // the nodes that feed a table which is looked up or read by Changes; its changelog lacks earlier rows
}

// Select determines the side run that fills the declared nodes. existing becomes Selection.Existing. sameTiming reports whether an
// existing node has the Timing that it was deployed with.
func (p *Plan) Select(declared []*Node, existing map[int]bool, sameTiming func(*Node) bool) *Selection {
	var options BackfillOptions
	for _, n := range declared {
		options = options.With(n.Backfill.BackfillOptions)
	}
	s := p.selectWith(declared, existing, options)
	s.findRetimed(sameTiming)
	return s
}

func (p *Plan) selectWith(declared []*Node, existing map[int]bool, options BackfillOptions) *Selection {
	s := &Selection{
		Filled: idSet(declared), Existing: existing, Since: declared[0].Backfill.Since, Options: options,
		plan: p, declared: declared, receivers: p.receivers(),
	}
	s.fill(declared, func(n *Node) bool { return !existing[n.ID] || n.Derived || !p.FoldsUpdates(n) })
	for size := -1; size != len(s.Filled)+len(s.needsPast); {
		size = len(s.Filled) + len(s.needsPast)
		runs := closure(s.Nodes(s.Filled), s.needs)
		s.Runs, s.Copied = idSet(runs), idSet(filter(runs, s.isCopied))
		// A new store on the way must be kept too: what the side run derives from its rows would otherwise be retracted wrongly, or never.
		s.fill(filter(runs, func(n *Node) bool { return n.Kind == Stateful && !existing[n.ID] }),
			func(n *Node) bool { return !existing[n.ID] || n.IsView() })
		var past []*Node
		for _, n := range runs {
			if n.LookupTable != nil {
				past = append(past, s.pastOfLookup(n.LookupTable)...)
			} else if n.emitsEachChange() && s.needsEveryChange(n) {
				past = append(past, closure(n.Parents[:1], p.suppliers)...)
			}
		}
		s.needsPast = idSet(past)
	}
	return s
}

// needsEveryChange reports whether a consumer of Changes depends on the history of the table. A derived store depends only on its
// present rows, unless it keeps versions or feeds a store that does.
func (s *Selection) needsEveryChange(changes *Node) bool {
	consumers := s.consumers(changes, func(n *Node) bool { return n.Kind != Stateful && !n.IsSink() && len(n.SharedStores) == 0 })
	versioned := s.consumers(changes, func(n *Node) bool { return !n.isVersioned() })
	return len(versioned) > 0 || slices.ContainsFunc(consumers, func(n *Node) bool { return !n.Derived })
}

// BackfillRoots returns the stores for which to declare a backfill so that it fills store, and every view on the way matches its inputs.
// existing is as for Select.
func (p *Plan) BackfillRoots(store *Node, existing map[int]bool) (roots []*Node) {
	var s *Selection
	for declared, size := []*Node{store}, 0; size != len(declared); {
		s, size = p.Select(declared, existing, func(*Node) bool { return true }), len(declared)
		for _, view := range filter(s.Nodes(s.Filled), (*Node).IsView) {
			declared = append(declared, filter(view.InputStores(), func(in *Node) bool { return !s.Filled[in.ID] && !s.Copied[in.ID] })...)
		}
		// A lookup does not follow its table, so a new as-of join would have the versions of the past, but none of its records.
		declared = append(declared, filter(p.Nodes, func(n *Node) bool {
			looksUpFilled := slices.ContainsFunc(n.Parents, func(up *Node) bool { return up.isVersioned() && s.Filled[up.ID] })
			return n.Kind == Stateful && looksUpFilled && !existing[n.ID] && !s.Filled[n.ID]
		})...)
	}
	covered := &Selection{plan: p, Filled: map[int]bool{}, Existing: existing, receivers: s.receivers}
	for _, n := range s.Nodes(s.Filled) {
		if n.Kind == Stateful && !covered.Filled[n.ID] {
			roots = append(roots, n)
			covered.fill([]*Node{n}, func(to *Node) bool { return to.Derived || !p.FoldsUpdates(to) })
		}
	}
	return roots
}

// Nodes returns the nodes of a set, in the order of their IDs.
func (s *Selection) Nodes(set map[int]bool) []*Node {
	return filter(s.plan.Nodes, func(n *Node) bool { return set[n.ID] })
}

// fill adds the stores and the new or corrected sinks downstream of from to Filled, as far as the stores on the way follow.
func (s *Selection) fill(from []*Node, follows func(store *Node) bool) {
	reached := closure(from, func(n *Node) []*Node {
		return filter(s.receivers[n], func(to *Node) bool { return to.Kind != Stateful || follows(to) })
	})
	maps.Copy(s.Filled, idSet(filter(reached, func(n *Node) bool { return n.Kind == Stateful || n.IsSink() && !s.Existing[n.ID] })))
	maps.Copy(s.Filled, idSet(filter(reached, (*Node).HoldsTable)))
	for _, sink := range filter(reached, s.mayCorrect) { // the rows of the topic's other sinks would count as obsolete
		if s.Existing[sink.ID] {
			maps.Copy(s.Filled, idSet(s.plan.sinksOf(sink.Topic)))
		}
	}
}

// FoldsUpdates reports whether the rows of a store depend on the intermediate updates of a table. Those depend on when commits happened,
// so a backfill would not give the store the same ones again.
func (p *Plan) FoldsUpdates(store *Node) bool {
	upstream := closure(store.recordParents(), func(n *Node) []*Node {
		if n.Kind == Stateful {
			return nil
		}
		if n.emitsEachChange() { // it passes on every update that its table has received
			return p.Upstream(n)
		}
		return p.suppliers(n)
	})
	return !store.keepsLatest() && slices.ContainsFunc(upstream, func(n *Node) bool { return n.FromUpdates })
}

func (s *Selection) isCopied(n *Node) bool {
	return n.OpenTable != nil && s.Existing[n.ID] && !s.Filled[n.ID] && !s.needsPast[n.ID]
}

// needs returns the nodes that must run for n to run.
func (s *Selection) needs(n *Node) []*Node {
	if s.isCopied(n) {
		return nil
	}
	return s.plan.suppliers(n)
}

// suppliers returns the nodes that the output or the rows of n depend on directly, except for the edits of a table.
func (p *Plan) suppliers(n *Node) []*Node {
	list := slices.Concat(filter(n.Parents, func(up *Node) bool { return !up.ServesEdits() }), n.SharedStores)
	switch {
	case n.Kind == RepartitionSource:
		return []*Node{n.Twin}
	case n.IsSharedStore():
		return filter(p.Nodes, func(user *Node) bool { return slices.Contains(user.SharedStores, n) })
	case n.LateOf != nil:
		return append(list, p.Nodes[n.LateOf.ID])
	}
	return list
}

// receivers returns, for each node, the nodes whose contents change with its own. A lookup is not among them: records that were joined
// with an earlier row stay as they are. The stores of a foreign-key join share sequence numbers, so they change only together. So
// do those of a ranking, whose result would otherwise be computed from the old rows again.
func (p *Plan) receivers() map[*Node][]*Node {
	all := map[*Node][]*Node{}
	for _, n := range p.Nodes {
		for _, up := range p.suppliers(n) {
			if up != n.LookupTable && !up.isVersioned() {
				all[up] = append(all[up], n)
			}
		}
		if n.Kind == Stateful && n.Rows.ForeignJoin != nil {
			all[n] = append(all[n], p.Nodes[n.Rows.ForeignJoin.Sent])
		}
		if ranking := n.Rows.Ranking; ranking != nil {
			all[n] = append(all[n], p.Nodes[ranking.Rows])
		}
	}
	return all
}

// findRetimed fills Retimed. A node inherits it from the writers of the topics that drive its watermark.
func (s *Selection) findRetimed(sameTiming func(*Node) bool) {
	s.Retimed = idSet(filter(s.plan.Nodes, func(n *Node) bool {
		if n.Kind != Stateful && n.Kind != RepartitionSink {
			return n.Kind == Source && !sameTiming(n)
		}
		return slices.ContainsFunc(closure([]*Node{n}, s.plan.drivingWriters), func(up *Node) bool { return !sameTiming(up) })
	}))
}

// Unfilled returns the stores and sinks downstream of n that are not filled.
func (s *Selection) Unfilled(n *Node) []*Node {
	downstream := closure([]*Node{n}, func(from *Node) []*Node { return s.receivers[from] })
	return filter(downstream, func(to *Node) bool { return (to.Kind == Stateful || to.IsSink()) && !s.Filled[to.ID] })
}

// Replaces reports whether the stored contents of a node's internal topic are not needed: it is a filled store, or a repartition topic
// that feeds no other store.
func (s *Selection) Replaces(n *Node) bool {
	if n.Kind != RepartitionSink {
		return s.Filled[n.ID] && !n.HoldsTable() // the restore needs such a log to fence its writers
	}
	return s.Runs[n.ID] && !slices.ContainsFunc(s.Unfilled(n), func(to *Node) bool { return to.Kind == Stateful })
}

// NeedsOnlyLatest reports whether the side run needs no more of a source than the last record of each key.
func (s *Selection) NeedsOnlyLatest(source *Node) bool {
	keepsKeys := func(n *Node) bool {
		if n.upserts {
			return true
		}
		p := n.Properties()
		oneEach := p.Output == Itself || p.Output == OneEach
		return oneEach && p.Input != LateRecords && !n.merges() && !n.IsSink()
	}
	return !s.needsPast[source.ID] && !slices.ContainsFunc(s.consumers(source, keepsKeys), func(n *Node) bool { return !n.keepsLatest() })
}

// StartOf returns the time from which the side run reads a source, or zero for its first record. Since does not apply to the input of a
// table or a lookup, which would lack its older rows.
func (s *Selection) StartOf(source *Node) time.Time {
	stores := s.consumers(source, (*Node).PassesRecords)
	feedsTable := s.needsPast[source.ID] || slices.ContainsFunc(stores, (*Node).materializesInput)
	if !feedsTable && s.Since.After(source.Reader.From) {
		return s.Since
	}
	return source.Reader.From
}

// consumers returns the nearest nodes that a source feeds in the side run, beyond those that pass its records on.
func (s *Selection) consumers(source *Node, passes func(*Node) bool) []*Node {
	reached := closure([]*Node{source}, func(n *Node) []*Node {
		if !passes(n) {
			return nil
		}
		return filter(s.receivers[n], func(to *Node) bool { return s.Runs[to.ID] && !s.Copied[to.ID] })
	})
	return filter(reached, func(n *Node) bool { return !passes(n) })
}
