package describe

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// TableTopics lists the source topics that are read only by tables of their latest records.
func (t *Topology) TableTopics() (topics []string) {
	for _, s := range t.Subs {
		for _, source := range s.Operators {
			isOtherReader := func(o Operator) bool {
				return slices.Contains(o.Parents, source.ID) && o.Properties.State != graph.LatestRows
			}
			if source.Kind == Source && !slices.ContainsFunc(s.Operators, isOtherReader) {
				topics = append(topics, source.Topic)
			}
		}
	}
	return topics
}
