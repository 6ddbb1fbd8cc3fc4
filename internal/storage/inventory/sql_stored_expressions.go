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

// EnableReductions makes the operators of p write the rows that inv records. Without an inventory, they keep whole values, because
// their next start could not tell what they have written.
func (inv *Inventory) EnableReductions(p *graph.Plan) {
	for r, topics := range HoldersOf(p) {
		isReduced := func(topic string) bool { return inv != nil && inv.Topics[topic].IsReducedBy(r) }
		r.Enabled.Store(slices.ContainsFunc(topics, isReduced))
	}
}
