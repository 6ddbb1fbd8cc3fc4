package engine

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// logUnprocessed logs what was appended to the sources after a bounded run fixed their end offsets.
func (e *Engine) logUnprocessed(ctx context.Context, bounds kadm.ListedOffsets) {
	sources := slices.Compact(slices.Sorted(slices.Values(e.sourceTopics())))
	if len(sources) == 0 { // an empty list would request all topics
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	ends, err := e.admin.ListEndOffsets(ctx, sources...)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		e.cfg.Log.Info("cannot determine whether the bounded run leaves input unprocessed", "error", err)
		return
	}
	for _, topic := range sources {
		left := int64(0)
		for p, end := range ends[topic] {
			left += max(0, end.Offset-bounds[topic][p].Offset)
		}
		switch {
		case left == 0:
		case slices.ContainsFunc(e.cfg.Plan.Nodes, func(n *graph.Node) bool { return n.Kind == graph.Sink && n.Topic == topic }):
			e.cfg.Log.Warn("the bounded run leaves input unprocessed in a topic that the application both writes and reads; each run "+
				"follows such a topic for one hop, so run it again, or use Run", "topic", topic, "offsets", left)
		default:
			e.cfg.Log.Info("input that arrived during the bounded run is left for a later run", "topic", topic, "offsets", left)
		}
	}
}
