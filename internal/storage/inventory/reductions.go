package inventory

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A graph.Reduction is in effect exactly if its mark follows the recorded signatures of its holders. It takes effect when they begin
// without rows: in a new view, or through a backfill. A release that could not read the reduced rows does not know the mark, and so finds
// another signature.

// HoldersOf returns the topics that hold the rows of each reduction.
func HoldersOf(p *graph.Plan) (holders map[*graph.Reduction][]string) {
	holders = map[*graph.Reduction][]string{}
	for topic, n := range NodesOf(p) {
		for _, r := range n.Reductions {
			holders[r] = append(holders[r], topic)
		}
	}
	return holders
}

// IsReducedBy reports whether the topic holds the rows of a reduction in their reduced form.
func (t Topic) IsReducedBy(r *graph.Reduction) bool { return strings.Contains(t.Signature, r.Mark) }

// HasSignatureOf reports whether the recorded signature is that of a node, with any of its reductions.
func (t Topic) HasSignatureOf(n *graph.Node) bool {
	marks, matches := strings.CutPrefix(t.Signature, SignatureOf(n))
	for _, r := range n.Reductions {
		marks = strings.TrimPrefix(marks, r.Mark)
	}
	return matches && marks == ""
}

// MarkReductions adds the marks of the chosen reductions to the result of Of.
func MarkReductions(p *graph.Plan, topics map[string]Topic, isChosen func(*graph.Reduction) bool) {
	for name, n := range NodesOf(p) {
		t := topics[name]
		for _, r := range n.Reductions {
			if isChosen(r) {
				t.Signature += r.Mark
			}
		}
		topics[name] = t
	}
}

// chooseReductions marks the reductions that are in effect already, and those that no remaining row prevents.
func (c *comparer) chooseReductions(topics map[string]Topic) {
	holders, chosen := HoldersOf(c.plan), map[*graph.Reduction]bool{}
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
	MarkReductions(c.plan, topics, choose)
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

// EnableReductions makes the operators of p write the rows that inv records. Without an inventory, they keep whole values, because
// their next start could not tell what they have written.
func (inv *Inventory) EnableReductions(p *graph.Plan) {
	for r, topics := range HoldersOf(p) {
		isReduced := func(topic string) bool { return inv != nil && inv.Topics[topic].IsReducedBy(r) }
		r.Enabled.Store(slices.ContainsFunc(topics, isReduced))
	}
}
