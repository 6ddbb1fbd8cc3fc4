package inventory

import (
	"maps"
	"slices"
)

// Reconcile compares entries that no plan produced. It returns the next inventory, and the refusal.
func Reconcile(inv *Inventory, want map[string]Topic, ids map[string]string) (*Inventory, error) {
	facts := Facts{IDs: map[string]string{}}
	maps.Copy(facts.IDs, ids)
	c := newComparer("", inv, facts)
	for _, name := range slices.Sorted(maps.Keys(want)) {
		c.compareTopic(name, want[name], 0)
	}
	return c.Next, c.finish().Err()
}
