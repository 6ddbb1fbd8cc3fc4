package inventory

import (
	"slices"
	"time"
)

// Run returns the inventory of an app whose topology runs now: inputs are what it reads,
// nil as long as not all have offsets, want what it uses of internal topics. left
// are internal topics that it does not use, and the version before it did; back are
// those that it uses, and the version before it did not. What does not exist any more
// is forgotten.
func (inv *Inventory) Run(
	want map[string]Topic, inputs []string, exists func(topic string) bool, now time.Time,
) (next *Inventory, left, back []string) {
	next = inv.clone()
	if inputs != nil {
		next.Inputs = slices.Sorted(slices.Values(inputs))
	}
	for _, name := range next.Names() {
		t := next.Topics[name]
		_, used := want[name]
		switch {
		case used && t.Unused != nil:
			back = append(back, name)
			t.Unused = nil
		case !used && !exists(name):
			delete(next.Topics, name)
			continue
		case !used && t.Unused == nil:
			left = append(left, name)
			now := now.UTC().Truncate(time.Second)
			t.Unused = &now
		}
		next.Topics[name] = t
	}
	return next, left, back
}
