package inventory

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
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

// UsageDiffers reports whether RecordUsage would mark a topic as unused, or remove such a mark.
func (inv *Inventory) UsageDiffers(want map[string]Topic) bool {
	for name, t := range inv.Topics {
		if _, used := want[name]; used == (t.Unused != nil) {
			return true
		}
	}
	return false
}

// ForgetFormerInputs removes the inputs that p does not read. An unused table whose topic is listed counts as having missed records.
func (inv *Inventory) ForgetFormerInputs(p *graph.Plan) {
	read := inputsOf(p)
	inv.Inputs = slices.DeleteFunc(slices.Clone(inv.Inputs), func(topic string) bool { return !slices.Contains(read, topic) })
}
