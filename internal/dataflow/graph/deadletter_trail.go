package graph

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Limits of the search for a trail.
const (
	maxOutputs    = 1 << 24 // of one operator for one record
	maxTrailSteps = 1 << 22
)

// A trailSearch finds the way of a failed record through forks. Each fork has folded the index of an output or input into the record's Part
// or Via, and the search undoes that from the failure to the source. Recording the indexes would slow down every record.
type trailSearch struct {
	graph   flowGraph
	trail   map[flow.Step]bool
	rejoins map[int]bool
	nested  map[int]bool // nodes downstream of one with several outputs
	outputs int          // how many indexes to try at such a node
	steps   int
}

// trailTo returns the steps of the record that reached targets with the Part and Via of a site, or nil if no way gives those.
func (g flowGraph) trailTo(targets []*Node, site flow.FailureSite) map[flow.Step]bool {
	s := &trailSearch{graph: g, trail: map[flow.Step]bool{}, rejoins: idSet(filter(g.nodes, (*Node).Rejoins))}
	s.nested = idSet(filter(g.nodes, func(n *Node) bool { return n.emitsMany() && slices.ContainsFunc(g.upstream(n), (*Node).emitsMany) }))
	for s.outputs = 4; s.outputs <= maxOutputs && s.steps < maxTrailSteps; s.outputs *= 4 {
		missing := filter(targets, func(n *Node) bool {
			s.trail[flow.Step{Node: n.ID, Part: site.Part, Via: site.Via}] = true
			// A record that a processor drops counts as one of its outputs.
			return !s.entered(n, site.Part, site.Via) && !(n.IsProcessor() && s.emitted(n, site.Part, site.Via, true))
		})
		if len(missing) == 0 {
			return s.trail
		}
	}
	return nil
}

// left reports whether a record can leave n with a Part and Via, and adds the steps that lead to that.
func (s *trailSearch) left(n *Node, part, via uint64) bool {
	step := flow.Step{Node: n.ID, Part: part, Via: via}
	s.steps++
	if s.trail[step] || s.steps >= maxTrailSteps {
		return s.trail[step]
	}
	keepsPart := !n.IsProcessor() || n.isGuard()
	passed := keepsPart && s.entered(n, part, via) // a FlatMap leaves the Part of a tombstone as it is
	emitted := n.emitsMany() && s.emitted(n, part, via, s.nested[n.ID])
	if passed || emitted {
		s.trail[step] = true
	}
	return passed || emitted
}

// emitted reports whether part can be one of several outputs of n.
func (s *trailSearch) emitted(n *Node, part, via uint64, nested bool) bool {
	if !nested {
		return 0 < part && part <= maxOutputs && s.entered(n, 0, via)
	}
	for i := 0; i < s.outputs && s.steps < maxTrailSteps; i++ {
		if s.entered(n, flow.WholeOf(part, i), via) {
			return true
		}
	}
	return false
}

// entered reports whether a record can have a Part and Via once it has entered n. Both sides of a Split may qualify.
func (s *trailSearch) entered(n *Node, part, via uint64) (found bool) {
	if len(s.graph.parents[n]) == 0 {
		return part == 0 && via == 0
	}
	for port, parent := range n.Parents {
		before := via
		if s.rejoins[n.ID] {
			before = flow.WholeOf(via, port)
		}
		if slices.Contains(s.graph.parents[n], parent) && s.left(parent, part, before) {
			found = true
		}
	}
	return found
}
