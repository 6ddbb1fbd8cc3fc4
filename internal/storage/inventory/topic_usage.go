package inventory

import (
	"cmp"
	"maps"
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
	next = inv.Clone()
	if inputs != nil {
		next.setInputs(slices.Sorted(slices.Values(inputs)))
	}
	for _, name := range next.Names() {
		t := next.Topics[name]
		_, used := want[name]
		switch {
		case used && t.Unused != nil:
			reused = append(reused, name)
			t.Unused, t.Missed = nil, nil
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

// WithoutFormerInputs returns a copy without the inputs that p does not read. It must precede the RecordUsage that marks the stores which
// p drops, because an unused store whose topic is listed counts as having missed records.
func (inv *Inventory) WithoutFormerInputs(p *graph.Plan) *Inventory {
	next, read := inv.Clone(), InputsOf(p)
	next.setInputs(slices.DeleteFunc(slices.Clone(next.Inputs), func(topic string) bool { return !slices.Contains(read, topic) }))
	return next
}

// setInputs replaces Inputs. The stores that are already unused have missed the records of those that go.
func (inv *Inventory) setInputs(inputs []string) {
	former := slices.DeleteFunc(slices.Clone(inv.Inputs), func(topic string) bool { return slices.Contains(inputs, topic) })
	for name, t := range inv.Topics {
		if t.Unused != nil && t.Role == Changelog {
			t.Missed = slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.Missed, former))))
			inv.Topics[name] = t
		}
	}
	inv.Inputs = inputs
}

// InputsEver lists the source topics for which the application has committed offsets, unless they are known to be gone.
func (inv *Inventory) InputsEver() []string {
	return slices.DeleteFunc(slices.AppendSeq(slices.Clone(inv.Inputs), maps.Keys(inv.FormerInputs)), func(topic string) bool {
		return inv.Topics[topic].Role != "" || slices.Contains(inv.Edits, topic)
	})
}

// RecordFormerInputs sets FormerInputs after a change of Inputs. idOf returns the current ID of a topic, or "" if that is unknown.
func (inv *Inventory) RecordFormerInputs(before *Inventory, idOf func(topic string) (id string, exists bool)) {
	inv.FormerInputs = map[string]string{}
	for _, topic := range before.InputsEver() {
		if slices.Contains(inv.Inputs, topic) {
			continue
		}
		if id, exists := idOf(topic); exists {
			inv.FormerInputs[topic] = cmp.Or(before.FormerInputs[topic], id)
		}
	}
}
