package topics

import (
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// beginHistory gives a new application its own first epoch. It may follow a reset, and then reads both the records that had failed and
// their redriven copies.
func (k *Manager) beginHistory(has, next *inventory.Inventory, facts inventory.Facts) {
	isNew := has == nil && len(next.Topics) > 0 && len(facts.Positions) == 0
	if isNew && k.Plan.HasDeadLetters() {
		next.History = flow.NewHistory(uuid.NewString()[:8], time.Now().UnixMilli())
	}
}
