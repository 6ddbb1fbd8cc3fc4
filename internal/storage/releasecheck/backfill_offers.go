package releasecheck

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// An Offer is a backfill that a refusal proposes. Only the brokers know whether it can run, so a plan completes or withdraws it.
type Offer struct {
	remedy   remedy.Remedy
	backfill *graph.Selection
	steps    []remedy.Remedy // that the inventory shows it to need
}

// offer completes the advice to fill some stores along with those that the release declares, and records it.
func (c *comparer) offer(advice remedy.Remedy, stores []*graph.Node, since time.Time) remedy.Remedy {
	pending, _ := c.pendingBackfills()
	advice = advice.Also(c.neededOptions(c.selectionOf(stores))...)
	if !remedy.IsSQL(stores[0].Where) && !slices.ContainsFunc(c.Offers, func(o Offer) bool { return o.remedy.Matches(advice) }) {
		c.Offers = append(c.Offers, Offer{remedy: advice, backfill: c.selectionOf(append(pending, stores...)).WithSince(since)})
	}
	return advice
}

func (c *comparer) selectionOf(declared []*graph.Node) *graph.Selection {
	_, existing := c.pendingBackfills()
	return c.plan.Select(declared, existing, func(*graph.Node) bool { return true })
}

// recomputedInputs returns the stores that checkViewInputs would ask for once a store is filled too.
func (c *comparer) recomputedInputs(store *graph.Node) (inputs []*graph.Node) {
	pending, _ := c.pendingBackfills()
	s := c.selectionOf(append(pending, store))
	for _, view := range slices.DeleteFunc(s.Nodes(s.Filled), func(n *graph.Node) bool { return !n.IsView() }) {
		for _, in := range view.InputStores() {
			if !s.Filled[in.ID] && !s.Copied[in.ID] && !slices.Contains(inputs, in) {
				inputs = append(inputs, in)
			}
		}
	}
	return inputs
}

// checkOffers is checkSuccession for the offers. It needs the changes of all topics.
func (c *comparer) checkOffers() {
	for i, o := range c.Offers {
		for _, store := range slices.DeleteFunc(o.backfill.Nodes(o.backfill.Filled), (*graph.Node).IsSink) {
			for _, sink := range c.sinksOfOtherWindows(o.backfill, store) {
				if sink.Topic != "" {
					c.Offers[i].steps = append(c.Offers[i].steps, remedy.EmptyTopic.With(sink.Topic))
				}
			}
		}
	}
}

// Assuming returns as much of the comparison after an offer as the checks of a backfill need.
func (c *Comparison) Assuming(o Offer) *Comparison {
	return &Comparison{Verdict: NeedsBackfill, Next: c.Next, Backfill: o.backfill, StoredKeyOf: c.StoredKeyOf, historyLossOf: c.historyLossOf}
}

// Complete adds further steps to an offer.
func (c *Comparison) Complete(o Offer, steps []remedy.Remedy) {
	c.editRemedy(o.remedy, func(r *remedy.Remedy) { r.Steps = slices.Concat(r.Steps, o.steps, steps) })
}

// Withdraw removes an offer from the lists of remedies.
func (c *Comparison) Withdraw(o Offer) { c.withdraw(o.remedy.Matches) }
