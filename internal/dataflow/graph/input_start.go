package graph

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// IsHistory reports whether the rows of n summarize past records. Those of other stores follow from the present rows of a topic or table.
func (n *Node) IsHistory() bool {
	if n.Kind != Stateful || n.IsTopicTable() {
		return false
	}
	return !n.IsView() || n.Derived || slices.ContainsFunc(n.InputStores(), (*Node).ClosesRows) // closed windows are not retracted
}

// recordSuppliers is suppliers without the tables that n only looks up.
func (p *Plan) recordSuppliers(n *Node) []*Node {
	return filter(p.suppliers(n), func(up *Node) bool { return up != n.LookupTable && !up.isVersioned() })
}

// RecordSources returns the sources whose records reach a store.
func (p *Plan) RecordSources(store *Node) []*Node {
	return filter(closure([]*Node{store}, p.recordSuppliers), func(n *Node) bool { return n.Kind == Source })
}

// InputStart returns the event time from which the input of a store is complete, or eventtime.None if all of it is. begins returns the
// time from which a store receives records. Windows upstream withhold results beyond their own start.
func (p *Plan) InputStart(store *Node, begins func(*Node) int64) int64 {
	known := map[*Node]int64{}
	var startOf func(*Node) int64
	startOf = func(n *Node) int64 {
		if _, ok := known[n]; !ok {
			known[n] = begins(n)
			for _, up := range filter(p.Upstream(n)[1:], (*Node).ClosesRows) {
				known[n] = max(known[n], up.PartialUntil(startOf(up)))
			}
		}
		return known[n]
	}
	return startOf(store)
}

// PartialUntil returns the first event time that shares no window of n with a record before start.
func (n *Node) PartialUntil(start int64) int64 {
	if start == eventtime.None {
		return start
	}
	if closed, ok := n.LastPartialClose(start); ok {
		return closed - n.Grace
	}
	switch {
	case n.Rows.Keys == SessionKeys:
		return n.Rows.Session.ClosesAt(start-1) - n.Grace
	case n.isStreamJoin():
		return flow.Shift(start, max(n.Rows.Wait.Reach[0], n.Rows.Wait.Reach[1], 0))
	}
	return start
}

// WithSince returns the selection for another value of Since.
func (s *Selection) WithSince(t time.Time) *Selection {
	other := *s
	other.Since = t
	return &other
}

// Sources returns the sources whose records reach a store in the side run.
func (s *Selection) Sources(store *Node) []*Node {
	upstream := closure([]*Node{store}, func(n *Node) []*Node {
		if s.Copied[n.ID] {
			return nil
		}
		return s.plan.recordSuppliers(n)
	})
	return filter(upstream, func(n *Node) bool { return n.Kind == Source })
}

// InputStart is Plan.InputStart for a store of the side run.
func (s *Selection) InputStart(store *Node) int64 {
	if s.Since.IsZero() {
		return eventtime.None
	}
	startsAtSince := func(source *Node) bool { return s.StartOf(source).Equal(s.Since) }
	return s.plan.InputStart(store, func(n *Node) int64 {
		_, hasBounds := n.LastPartialClose(s.Since.UnixMilli())
		if s.Runs[n.ID] && (hasBounds || slices.ContainsFunc(s.Sources(n), startsAtSince)) {
			return s.Since.UnixMilli()
		}
		return eventtime.None
	})
}
