package releasecheck

import (
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// A Variant is the topology that a remedy leads to, if that keeps other stored rows than the refused one. Those have yet to be compared.
type Variant struct {
	Plan func() *graph.Plan

	advice  remedy.Remedy
	newName string // of the store that it takes to be renamed; empty for the variant without backfills
}

// noteRenames adds a variant for each new store that may be an orphan under another name.
func (c *comparer) noteRenames(orphan string, stored inventory.Topic) {
	for _, change := range c.Changes {
		n, t := change.Node, c.Next.Topics[change.Topic]
		isNew := change.Role == inventory.Changelog && n != nil && c.isNew(&change) && n.Declared() == n.Name
		if !isNew || n.Signature != "" || c.plan.ResultOf(n) != n { // one call renames all stores of a SQL view, a join or a ranking
			continue
		}
		if t.Kind == stored.Kind && assumedStamp(t.Stamp, stored).Op == t.Stamp.Op {
			plan := func() *graph.Plan { return c.plan.WithRename(orphan, n) }
			c.Variants = append(c.Variants, Variant{Plan: plan, advice: remedy.Rename.With(orphan), newName: n.Name})
		}
	}
}

// Advises reports whether a problem has the remedy that leads to a variant.
func (c *Comparison) Advises(v Variant) bool {
	return slices.ContainsFunc(c.Refusals, func(p remedy.Problem) bool { return slices.ContainsFunc(p.Remedies, v.advice.Matches) })
}

// Subtract removes the problems whose causes another comparison has too.
func (c *Comparison) Subtract(other *Comparison) {
	c.Refusals = slices.DeleteFunc(c.Refusals, func(p remedy.Problem) bool {
		return slices.ContainsFunc(other.Refusals, func(known remedy.Problem) bool { return known.Cause == p.Cause })
	})
	c.render()
}

// Foresee lists the problems of a variant below its remedy.
func (c *Comparison) Foresee(v Variant, after *Comparison) {
	var condition string
	switch {
	case v.newName != "":
		condition = "if it is now " + v.newName
	case len(c.Backfills) > 1:
		condition = "if you remove all such calls"
	default: // it would advise the call that was just removed
		after.withdraw(func(r remedy.Remedy) bool { return r.Kind == remedy.Backfill || r.Kind == remedy.BackfillRenamed })
	}
	var further []remedy.Consequence
	for _, p := range after.Refusals {
		further = append(further, remedy.Consequence{Condition: condition, Problem: p})
	}
	c.editRemedy(v.advice, func(r *remedy.Remedy) { r.Further = slices.Concat(further, r.Further) })
}
