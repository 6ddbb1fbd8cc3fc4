package inventory

import (
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// placementOf returns Topic.Placed and Topic.Hash for either end of a repartition topic.
func placementOf(n *graph.Node) (placed, hash string) {
	if n.CustomPartitioner != nil {
		return n.CustomPartitioner.Name, ""
	}
	return "", n.Partitioner.Hash()
}

// IsPlacedAs reports whether a node of a repartition topic keeps the partitioner of the stored entry t.
func (t Topic) IsPlacedAs(n *graph.Node) bool {
	var next Topic
	next.Placed, next.Hash = placementOf(n)
	return t.placesLike(next)
}

// placesLike reports whether next keeps the partitioner of the stored entry t. A version that recorded no hash had no FNV-1a, but may have
// used either of the others.
func (t Topic) placesLike(next Topic) bool {
	if t.Hash == "" || next.Hash == "" {
		return t.Placed == next.Placed && next.Hash != flow.FNV1a.Hash()
	}
	return t.Hash == next.Hash
}

// partitionerName describes the partitioner of a repartition topic for messages.
func (t Topic) partitionerName() string {
	switch {
	case t.Placed != "":
		return fmt.Sprintf("the partitioner %q", t.Placed)
	case t.Hash != "":
		return "their hash " + t.Hash
	}
	return "their hash"
}
