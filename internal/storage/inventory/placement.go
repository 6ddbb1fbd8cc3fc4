package inventory

import (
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
	return t.PlacesLike(next)
}

// PlacesLike reports whether next keeps the partitioner of the stored entry t. A version that records no hash has no FNV-1a, but may use
// either of the others. After a rollback, it also drops the hash from the entries that it does not use.
func (t Topic) PlacesLike(next Topic) bool {
	if t.Hash == "" || next.Hash == "" {
		return t.Placed == next.Placed && (next.Hash != flow.FNV1a.Hash() || t.Unused != nil)
	}
	return t.Hash == next.Hash
}
