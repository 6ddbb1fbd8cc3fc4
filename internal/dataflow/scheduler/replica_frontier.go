package scheduler

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// ClosedInAnyRelease is the watermark of CommittedProgress, or eventtime.None if that only assumes that the grace periods are those of the
// release that has committed. It makes an exception for the stores beyond checkpoint.MaxFrontiers, whose grace periods must not change.
func ClosedInAnyRelease(committed []checkpoint.Offset, sub *graph.Sub, n *graph.Node) int64 {
	isFull := func(o checkpoint.Offset) bool { return len(o.Meta.Frontiers) == checkpoint.MaxFrontiers }
	if _, ok := committedFrontier(committed, n); !ok && !slices.ContainsFunc(committed, isFull) {
		return eventtime.None
	}
	return CommittedProgress(committed, sub, n).Closed
}
