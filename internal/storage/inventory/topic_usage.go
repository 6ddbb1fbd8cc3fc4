package inventory

import (
	"slices"
	"time"
)

// RecordUsage returns a copy of the inventory updated for the running topology. want holds its internal topics. inputs
// holds its source topics, or nil until all have committed offsets. unused and reused list the internal topics that
// this topology stopped and resumed using. Unused topics that no longer exist are removed.
func (inv *Inventory) RecordUsage(
	want map[string]Topic, inputs []string, exists func(topic string) bool, now time.Time,
) (next *Inventory, unused, reused []string) {
	next = inv.clone()
	if inputs != nil {
		next.Inputs = slices.Sorted(slices.Values(inputs))
	}
	for _, name := range next.Names() {
		t := next.Topics[name]
		_, used := want[name]
		switch {
		case used && t.Unused != nil:
			reused = append(reused, name)
			t.Unused = nil
		case !used && !exists(name):
			delete(next.Topics, name)
			continue
		case !used && t.Unused == nil:
			unused = append(unused, name)
			now := now.UTC().Truncate(time.Second)
			t.Unused = &now
		}
		next.Topics[name] = t
	}
	return next, unused, reused
}
