package sagacheck

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/topics"
)

// Starts describes the sagas that have started since some time.
type Starts struct {
	First       time.Time // zero if there is none
	LackEventID bool      // at least one of them
}

// Add notes the time of a start.
func (s *Starts) Add(started time.Time) {
	if s.First.IsZero() || started.Before(s.First) {
		s.First = started
	}
}

// StartsSince reads the changelog of the coordinator n. Compaction may have removed the sagas that have expired.
func StartsSince(ctx context.Context, k *topics.Manager, n *graph.Node, since time.Time) (found Starts, _ error) {
	reader, err := rows.NewSagaReader(n)
	if err != nil {
		return found, err
	}
	ranges, err := topicio.Bounds(ctx, k.Client, topicio.LastStable, k.Plan.ChangelogTopic(n))
	if err != nil {
		return found, err
	}
	for r, err := range topicio.Scan(ctx, k.Inventory.Options, ranges) {
		if err != nil {
			return found, err
		}
		if r.Value == nil || !reader.HoldsProgress(r.Key) {
			continue
		}
		_, p, err := reader.Read(r.Key, r.Value)
		if err != nil {
			return found, err
		}
		if p.Started < since.UnixMilli() {
			continue
		}
		found.LackEventID = found.LackEventID || !p.HasEventID
		found.Add(time.UnixMilli(p.Started))
	}
	return found, nil
}
