package releasecheck

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/storage/inventory"
)

// Reconcile compares entries that no plan produced. It returns the next inventory, and the refusal.
func Reconcile(inv *inventory.Inventory, want map[string]inventory.Topic, ids map[string]string) (*inventory.Inventory, error) {
	facts := Facts{IDs: map[string]string{}}
	maps.Copy(facts.IDs, ids)
	c := newComparer("", inv, facts)
	for _, name := range slices.Sorted(maps.Keys(want)) {
		c.compareTopic(name, want[name], 0)
	}
	return c.Next, c.finish().Err()
}
