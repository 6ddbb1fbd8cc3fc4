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

// PlacesLike reports whether next keeps the partitioner of the stored entry t. An entry with neither a hash nor the name of a custom
// partitioner stands for murmur2 or crc32.
func (t Topic) PlacesLike(next Topic) bool {
	if t.Hash == "" || next.Hash == "" {
		return t.Placed == next.Placed && (next.Hash != flow.FNV1a.Hash() || t.Unknown.Hash)
	}
	return t.Hash == next.Hash
}
