package inventory

import (
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// An Offer is a backfill that a refusal proposes. Only the brokers know whether it can run, so a plan completes or withdraws it.
type Offer struct {
	text     string // as it appears in the problems
	backfill *graph.Selection
}

// offer completes the advice to fill some stores along with those that the release declares, and records it.
func (c *comparer) offer(advice string, stores []*graph.Node, since time.Time) string {
	pending, existing := c.pendingBackfills()
	selectAll := func(nodes []*graph.Node) *graph.Selection {
		return c.plan.Select(nodes, existing, func(*graph.Node) bool { return true }).WithSince(since)
	}
	advice += c.neededOptions(selectAll(stores))
	if !remedy.IsSQL(stores[0].Where) && !slices.ContainsFunc(c.Offers, func(o Offer) bool { return o.text == advice }) {
		c.Offers = append(c.Offers, Offer{advice, selectAll(append(pending, stores...))})
	}
	return advice
}

// Assuming returns as much of the comparison after an offer as the checks of a backfill need.
func (c *Comparison) Assuming(o Offer) *Comparison {
	return &Comparison{Verdict: NeedsBackfill, Next: c.Next, Backfill: o.backfill, StoredKeyOf: c.StoredKeyOf, historyLossOf: c.historyLossOf}
}

// Complete adds further steps to an offer.
func (c *Comparison) Complete(o Offer, steps []string) {
	c.rewriteProblems(func(problem string) string { return strings.ReplaceAll(problem, o.text, o.text+also(steps)) })
}

// Withdraw removes an offer from the lists of remedies.
func (c *Comparison) Withdraw(o Offer) {
	c.rewriteProblems(func(problem string) string { return remedy.Without(problem, o.text) })
}

func (c *Comparison) rewriteProblems(rewrite func(string) string) {
	lists := [][]string{c.Problems}
	for _, change := range c.Changes {
		lists = append(lists, change.Problems)
	}
	for _, list := range lists {
		for i, problem := range list {
			list[i] = rewrite(problem)
		}
	}
}

// also continues a remedy with further steps, if there are any.
func also(steps []string) string {
	if len(steps) == 0 {
		return ""
	}
	return "; also, " + strings.Join(steps, ", and ")
}
