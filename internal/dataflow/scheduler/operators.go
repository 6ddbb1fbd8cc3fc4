package scheduler

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/store"
)

// An Operator is a stateful or buffering operator together with its scheduling data.
type Operator struct {
	flow.Stateful
	node       *graph.Node
	stage      *stage
	delay      int64
	limit      *watermarkLimit // nil unless it waits for MapDurable or Updates
	flushFirst []*Operator     // operators to flush before this one fires
	hasStore   bool

	resumed        frontier // the store's frontier when the task opened
	hasResultsLeft bool     // set by nextStepAtEnd

	holder     flow.Holder // non-nil if the operator buffers records
	downstream []*Operator // for a holder: the downstream operators, up to the next holder
}

// watermark returns the watermark of the operator's input.
func (o *Operator) watermark() int64 { return flow.Behind(o.reach(), o.delay) }

// nextWallTimer returns the time of the operator's next wall-clock timer, or MaxInt64.
func (o *Operator) nextWallTimer() int64 {
	if clocked, ok := o.Stateful.(flow.Clocked); ok {
		return clocked.WallDeadline()
	}
	return math.MaxInt64
}

// hasScheduleBy reports whether a wall-clock schedule of the operator may be due at the given time.
func (o *Operator) hasScheduleBy(ms int64) bool {
	clocked, ok := o.Stateful.(flow.Clocked)
	return ok && clocked.ScheduleDeadline() <= ms
}

// FlushBeforeFiring makes the operator log its last changes before its windows close. Call it before Start.
func (o *Operator) FlushBeforeFiring() { o.flushFirst = append(o.flushFirst, o) }

// OpenStore returns how far a store had closed at the last commit, and the watermark of its input.
func (s *Scheduler) OpenStore(n *graph.Node) (_ store.Progress, watermark int64) {
	st, delay := s.stageOf(n.ID), s.sub.Delays[n.ID]
	resumed := resumeFrontier(s.cfg.Committed, n, flow.Behind(st.fired, delay))
	s.skipPartialWindows(n, &resumed)
	s.byNode[n.ID] = &Operator{node: n, hasStore: true, resumed: resumed}
	return resumed.Progress, flow.Behind(st.merge.Watermark(), delay)
}

// Link resolves the dependencies between the operators that have been built, and returns them upstream first.
func (s *Scheduler) Link() []*Operator {
	for _, stateful := range s.env.Stateful() {
		id := stateful.Node()
		o := s.byNode[id]
		if o == nil { // it has no store
			o = &Operator{node: s.plan.Nodes[id], resumed: frontier{target: eventtime.None}}
			s.byNode[id] = o
		}
		o.Stateful, o.stage, o.delay = stateful, s.stageOf(id), s.sub.Delays[id]
		s.ops = append(s.ops, o)
	}
	s.ops = inFiringOrder(s.sub, s.ops, s.byNode)
	for _, o := range s.ops {
		for _, up := range s.sub.FlushFirst[o.node.ID] {
			o.flushFirst = append(o.flushFirst, s.byNode[up])
		}
	}
	s.excludeLookupOnly()
	s.linkHolders()
	limitOf := s.linkLimits()
	s.sinks = map[int]*Sink{}
	for _, n := range s.sub.Repartitions {
		s.sinks[n.ID] = &Sink{s: s, stage: s.stageOf(n.ID), delay: s.sub.Delays[n.ID], limit: limitOf[n.ID]}
	}
	s.linkSteps()
	s.linkClockDriven()
	s.linkExpiringTables()
	return s.ops
}

// inFiringOrder sorts the operators so that each follows those that must fire before it. In a task that fires in steps, that order
// decides between equal deadlines, so it is otherwise the order of their declaration.
func inFiringOrder(sub *graph.Sub, ops []*Operator, byNode map[int]*Operator) (sorted []*Operator) {
	seen := map[int]bool{}
	var visit func(n *graph.Node)
	visit = func(n *graph.Node) {
		if seen[n.ID] {
			return
		}
		seen[n.ID] = true
		for _, before := range sub.FiresAfter(n) {
			visit(before)
		}
		if o := byNode[n.ID]; o != nil {
			sorted = append(sorted, o)
		}
	}
	if sub.OrderedDeadlines {
		places := map[*Operator]int{}
		for _, o := range ops {
			places[o] = firingPlace(sub, o.node)
		}
		slices.SortFunc(ops, func(a, b *Operator) int {
			return cmp.Or(cmp.Compare(places[a], places[b]), cmp.Compare(a.node.ID, b.node.ID))
		})
	}
	for _, o := range ops {
		visit(o.node)
	}
	return sorted
}

// firingPlace returns the ID of the last node that n must not precede. An expiring table thus moves behind the streams that look it up,
// which keep their own places.
func firingPlace(sub *graph.Sub, n *graph.Node) int {
	if n.IsSharedStore() { // the timers of any processor may still read the entries of a shared store
		return math.MaxInt
	}
	place := n.ID
	for before := range sub.AllFiringBefore(n) {
		place = max(place, before)
	}
	return place
}

// ahead returns w + delay, saturating: the task watermark at which an operator's input reaches w.
func ahead(w, delay int64) int64 {
	if w > math.MaxInt64-delay {
		return math.MaxInt64
	}
	return w + delay
}
