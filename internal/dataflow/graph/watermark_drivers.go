package graph

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/state"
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

// WatermarkRank orders the inputs of a plan so that each has a higher rank than those from which its watermark is derived.
func (p *Plan) WatermarkRank(input *Node) int {
	if input.Kind != RepartitionSource {
		return 0
	}
	return len(closure([]*Node{input.Twin}, p.drivingWriters))
}

// Timing returns a hash of how the watermark of a store or repartition sink follows from those of the task's inputs.
func (p *Plan) Timing(n *Node) string {
	var inputs []string
	for _, in := range p.DrivingInputs(n) {
		inputs = append(inputs, in.Topic)
	}
	slices.Sort(inputs)
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendln(nil, inputs, p.SubOf(n).Delays[n.ID], n.Grace)))
}

// HasFrontier reports whether a task commits how far the node has fired. That includes processors: the output of their timers must
// not fall behind windows that are closed downstream.
func (n *Node) HasFrontier() bool {
	return n.Store != nil && (n.Store.Window != "" || n.Store.Kind == state.Processing)
}

// HasWallClockTimers reports whether n is a processor with timers or schedules that follow the wall clock.
func (n *Node) HasWallClockTimers() bool {
	if n.Store == nil {
		return false
	}
	for _, piece := range n.Store.Pieces {
		if strings.HasPrefix(piece.Kind, "wall-") {
			return true
		}
	}
	return false
}
