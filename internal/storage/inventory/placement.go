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

// feedsState reports whether the records of a repartition topic reach a store or a database sink in the tasks that read it. Otherwise its
// hash may change, as when its records only look up a table whose producers place the rows.
func feedsState(p *graph.Plan, sink *graph.Node) bool {
	for _, n := range p.SubOf(sink.Twin).Reached(sink.Twin, nil) {
		if n.Kind == graph.Stateful || n.Kind == graph.Database {
			return true
		}
	}
	return false
}

// partitionerName describes the partitioner of a repartition topic for messages.
func partitionerName(t Topic) string {
	switch {
	case t.Placed != "":
		return fmt.Sprintf("the partitioner %q", t.Placed)
	case t.Hash != "":
		return "the hash " + t.Hash
	}
	return "the hash murmur2 or crc32"
}
