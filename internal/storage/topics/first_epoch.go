package topics

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// beginHistory gives a new application its own first epoch. It may follow a reset, and then reads both the records that had failed and
// their redriven copies.
func (k *Manager) beginHistory(has, next *inventory.Inventory, facts releasecheck.Facts) {
	isRecorded := has != nil && (len(has.Topics) > 0 || has.Outline != nil || len(has.History) > 0) // a deployment alone records none
	isNew := k.mayFollowReset || (len(next.Topics) > 0 && len(facts.Positions) == 0)
	if isNew && !isRecorded && len(k.Plan.DeadLetterTopics()) > 0 {
		next.History = flow.NewHistory(uuid.NewString()[:8], time.Now().UnixMilli())
	}
}

// detectReset sets mayFollowReset if a job without internal topics has no offsets, although dead letters were written. Only then does
// it need an inventory for its history.
func (k *Manager) detectReset(ctx context.Context, l *Layout) error {
	letters := k.Plan.DeadLetterTopics()
	if len(letters) == 0 || len(k.internal(l)) > 0 || k.Plan.Slice != nil {
		return nil
	}
	offsets, err := k.groupOffsets(ctx)
	if err != nil || len(offsets) > 0 {
		return err
	}
	return retryUnknownTopic(ctx, func() error {
		ends, err := topicio.List(ctx, k.Client, topicio.HighWatermark, letters...)
		for _, end := range ends {
			k.mayFollowReset = k.mayFollowReset || end > 0
		}
		return err
	})
}
