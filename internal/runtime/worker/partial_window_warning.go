package worker

import (
	"context"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// warnOfPartialWindows is called when an input is first read from an offset above 0, because of retention or stream.From. The earlier
// records of its first windows are then missing. Kafka timestamps stand in for event times, which is good enough for a warning.
func (s *startOffsets) warnOfPartialWindows(ctx context.Context, in *task.Input, offset, logStart int64) {
	plan := s.cfg.Plan
	for _, store := range plan.Nodes {
		// A store with a recorded start withholds its partial windows, and so does a side run.
		if _, withholds := s.cfg.Layout.Starts[store.Name]; !store.ClosesRows() || withholds || plan.Slice != nil {
			continue
		}
		sources := plan.RecordSources(store)
		i := slices.IndexFunc(sources, func(n *graph.Node) bool { return n.Topic == in.Topic })
		if i < 0 {
			continue
		}
		begins := sources[i].Reader.From.UnixMilli()
		if offset == logStart {
			listed, _ := s.firstOffsets.Share(ctx, s.listFirstOffsets, sources[i]) // a failure costs only the warning
			begins = listed[in.Topic][in.Partition].Timestamp
		}
		if begins <= 0 { // the partition is empty
			continue
		}
		if until := store.PartialUntil(begins); until > begins && s.cfg.LogOnce.first(warnPartialWindow, store.Name, "") {
			s.cfg.Log.Warn("the input begins inside a window, so the first results are partial; "+remedy.WholeWindows.In(plan.Language()),
				"store", store.Declared(), "topic", in.Topic, "partition", in.Partition,
				"offset", offset, "input_begins", time.UnixMilli(begins).UTC(), "partial_until", time.UnixMilli(until).UTC())
		}
	}
}
