package topics

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// recordOverhead is room for what an internal record adds to a source record: row metadata, headers and a new key.
const recordOverhead = 16 << 10

// sourceMaxBytes returns the largest max.message.bytes of the source topics and global tables upstream of n.
func (k *Manager) sourceMaxBytes(n *graph.Node) (most int64) {
	for _, writer := range k.Plan.Nodes {
		if writer != n && !slices.Contains(writer.SharedStores, n) {
			continue
		}
		for _, up := range k.Plan.Upstream(writer) {
			for _, source := range append([]*graph.Node{up}, up.Globals...) {
				if t := k.Catalog.Known(source.Topic); t != nil && (source.Kind == graph.Source || source.Kind == graph.Global) {
					most = max(most, int64(t.MaxBytes))
				}
			}
		}
	}
	return most
}
