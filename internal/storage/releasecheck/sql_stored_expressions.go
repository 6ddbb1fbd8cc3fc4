package releasecheck

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// chooseReductions marks the reductions that are in effect already, and those that no remaining row prevents.
func (c *comparer) chooseReductions(topics map[string]inventory.Topic) {
	holders, chosen := inventory.HoldersOf(c.plan), map[*graph.Reduction]bool{}
	var choose func(r *graph.Reduction) bool
	choose = func(r *graph.Reduction) bool {
		if isChosen, isKnown := chosen[r]; isKnown {
			return isChosen
		}
		isReduced := func(topic string) bool { return c.stored.Topics[c.storedName(topic)].IsReducedBy(r) }
		if kept := slices.DeleteFunc(slices.Clone(holders[r]), c.beginsWithoutRows); len(kept) > 0 {
			chosen[r] = slices.ContainsFunc(kept, isReduced)
		} else {
			chosen[r] = !slices.ContainsFunc(r.Next, func(next *graph.Reduction) bool { return !choose(next) })
		}
		return chosen[r]
	}
	inventory.MarkReductions(c.plan, topics, choose)
}

// beginsWithoutRows reports whether the topology can run only if a topic keeps none of the deployed release's rows.
func (c *comparer) beginsWithoutRows(topic string) bool {
	n, from := c.nodes[topic], c.storedName(topic)
	stored, isRecorded := c.stored.Topics[from]
	switch {
	case c.Backfill != nil && c.Backfill.Replaces(n):
		return true
	case isRecorded:
		return stored.IsRedefined(n)
	}
	// A release without an inventory may have written it.
	return c.facts.IDs[from] == "" || c.facts.Empty[from] || slices.Contains(c.stored.Reserved, from)
}
