package backfill

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// maxRecordedFailures limits the records that the application's history lists for one backfill.
const maxRecordedFailures = 1000

// mergeHistory records what the backfill has processed, so that a later redrive does not add a record to the filled stores again.
func (g *merger) mergeHistory(ctx context.Context) error {
	filled, count := g.selection.Outcome(), 0
	err := g.eachFailure(ctx, func(rec *kgo.Record) {
		next, ok := flow.FailedRecordOf(rec)
		if !ok {
			return
		}
		i := slices.IndexFunc(filled.Failed, func(f flow.FailedRecords) bool {
			return f.Topic == next.Topic && f.Site.Operator == next.Site.Operator
		})
		count++
		switch {
		case i < 0:
			filled.Failed = append(filled.Failed, next)
		case count > maxRecordedFailures:
			filled.Failed[i].Partial = true
		default:
			filled.Failed[i].Records = append(filled.Failed[i].Records, next.Records...)
		}
	})
	inv := g.manifest.Inventory
	inv.History = inv.History.With(flow.Epoch{ID: g.slice.App, BeganMs: time.Now().UnixMilli(), Filled: filled}, nil)
	return err
}
