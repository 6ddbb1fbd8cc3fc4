package graph

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/store"
)

// DrivingInputs returns the sources of a node's sub-topology whose minimum is the watermark that the node follows.
func (p *Plan) DrivingInputs(n *Node) []*Node {
	s := p.SubOf(n)
	return filter(s.Sources, func(in *Node) bool { return !in.LookupOnly && s.Stages[in.ID] <= s.Stages[n.ID] })
}

// drivingWriters returns the sinks of the repartition topics among the DrivingInputs of n.
func (p *Plan) drivingWriters(n *Node) (sinks []*Node) {
	for _, in := range p.DrivingInputs(n) {
		if in.Kind == RepartitionSource {
			sinks = append(sinks, in.Twin)
		}
	}
	return sinks
}

// IdleTimeout returns the idle timeout of a source in ms, or 0 if it has none. That of a repartition source is the longest among the
// sources from which its watermark is derived.
func (p *Plan) IdleTimeout(input *Node) (ms int64) {
	if input.Kind != RepartitionSource {
		return input.Reader.Strategy.IdleMs()
	}
	for _, n := range p.drivers(p.Writer(input)) {
		if n.Kind == Source && !n.LookupOnly {
			ms = max(ms, n.Reader.Strategy.IdleMs())
		}
	}
	return ms
}

// HidesIdleness reports whether an idle timeout can move the watermark of an input although none of its writers is idle. That happens if
// they read a repartition topic themselves.
func (p *Plan) HidesIdleness(input *Node) bool {
	mayIdle := func(n *Node) bool { return n.Kind == RepartitionSource && !n.LookupOnly && p.IdleTimeout(n) > 0 }
	return mayIdle(input) && slices.ContainsFunc(p.Writer(input).Sources, mayIdle)
}

// WatermarkRank orders the inputs of a plan so that each has a higher rank than those from which its watermark is derived.
func (p *Plan) WatermarkRank(input *Node) int {
	if input.Kind != RepartitionSource {
		return 0
	}
	return len(closure([]*Node{input.Twin}, p.drivingWriters))
}

// Timing returns a hash of how the watermark of a source follows from its records, or that of a store or repartition sink from the
// records of its task.
func (p *Plan) Timing(n *Node) string {
	inputs, facts := []*Node{n}, []string{}
	if n.Kind != Source {
		inputs, facts = p.DrivingInputs(n), []string{fmt.Sprint(p.SubOf(n).Delays[n.ID], n.Grace)}
	}
	for _, declaration := range p.Nodes {
		if r := cmp.Or(declaration.Redeclared, declaration.Reader); slices.Contains(inputs, declaration) ||
			declaration.Redeclared != nil && slices.Contains(inputs, declaration.Parents[0]) {
			facts = append(facts, fmt.Sprintln(declaration.Topic, r.Strategy.BoundMs(), r.ValueTime))
		}
	}
	slices.Sort(facts)
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Append(nil, slices.Compact(facts))))
}

// HasFrontier reports whether a task commits how far the node has fired. That includes processors: the output of their timers must
// not fall behind windows that are closed downstream.
func (n *Node) HasFrontier() bool {
	return n.ClosesRows() || (n.Store != nil && n.Store.Kind == store.Processing && !n.isGuard())
}

// CheckedFor returns for how long after its event time a guard can check a record, in ms. It is 0 if n drops no record as too old to check.
// A task commits the frontier of such a guard too, because a longer period does not bring back the rows that have expired.
func (n *Node) CheckedFor() int64 {
	if !n.isGuard() || n.Op.declared.Watermark != Judges {
		return 0
	}
	return cmp.Or(n.Horizon, n.Store.TTL)
}

// FrontierLag returns by how much the frontier of a store trails the watermark of its input, in ms.
func (n *Node) FrontierLag() int64 { return n.Grace + n.CheckedFor() }

// Tolerance returns by how much a record of a source can be ahead of the others, in ms, without making a punctual one late anywhere. It is
// Infinite if nothing downstream uses the watermark.
func (p *Plan) Tolerance(source *Node) int64 {
	least := eventtime.Infinite
	for _, n := range p.Nodes {
		if !n.ignoresWatermark() && slices.Contains(p.Upstream(n), source) {
			least = min(least, source.Reader.Strategy.BoundMs()+n.FrontierLag())
		}
	}
	return least
}

// HasWallClockTimers reports whether n is a processor with timers or schedules that follow the wall clock.
func (n *Node) HasWallClockTimers() bool { return n.hasVariable("wall-timer", "wall-schedule") }

// HasTimeouts reports whether it matters that a wall-clock timer of n fires before a record that would cancel it.
func (n *Node) HasTimeouts() bool { return n.hasVariable("wall-timer") && !n.catchesUp }

// Feeds reports whether n is upstream of a node that matches, across repartition topics.
func (p *Plan) Feeds(n *Node, matches func(*Node) bool) bool {
	return slices.ContainsFunc(p.Nodes, func(to *Node) bool { return matches(to) && slices.Contains(p.Upstream(to), n) })
}

// DependsOnPastClock reports whether the results of n depend on when its wall-clock timers have fired, which no backfill can repeat.
func (n *Node) DependsOnPastClock() bool { return n.HasWallClockTimers() && !n.catchesUp }

// DeclareFollowsClock declares that the wall-clock timers of a processor only bring its output up to date, however late they fire. A
// backfill can then fill it. The timers wait during the side run, and fire in the new release.
func (g *Graph) DeclareFollowsClock(processor string) {
	g.declareAfterCheck(processor, func(n *Node) { n.catchesUp = true })
}

func (n *Node) hasVariable(kinds ...string) bool {
	if n.Store == nil {
		return false
	}
	for _, piece := range n.Store.Pieces {
		if slices.Contains(kinds, piece.Kind) {
			return true
		}
	}
	return false
}
