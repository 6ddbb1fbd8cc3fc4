package inventory

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A Variant is the topology that a remedy leads to, if that keeps other stored rows than the refused one. Those have yet to be compared.
type Variant struct {
	Plan func() *graph.Plan

	advice  string // part of the remedy
	newName string // of the store that it takes to be renamed; empty for the variant without backfills
}

// noteRenames adds a variant for each new store that may be an orphan under another name.
func (c *comparer) noteRenames(orphan string, stored Topic) {
	for _, change := range c.Changes {
		n, t := change.Node, c.Next.Topics[change.Topic]
		isNew := change.Role == Changelog && n != nil && c.isNew(&change) && n.Declared() == n.Name
		if !isNew || n.Signature != "" || c.resultOf(n) != n { // one call renames all stores of a SQL view, a join or a ranking
			continue
		}
		if t.Kind == stored.Kind && (stored.Stamp == nil || stored.Stamp.Op == t.Stamp.Op) {
			plan := func() *graph.Plan { return c.plan.WithRename(orphan, n) }
			c.Variants = append(c.Variants, Variant{Plan: plan, advice: fmt.Sprintf("top.Renamed(%q,", orphan), newName: n.Name})
		}
	}
}

// Advises reports whether a problem has the remedy that leads to a variant.
func (c *Comparison) Advises(v Variant) bool {
	return slices.ContainsFunc(c.Problems, func(problem string) bool { return remedy.Has(problem, v.advice) })
}

// Subtract removes the problems whose causes another comparison has too.
func (c *Comparison) Subtract(other *Comparison) {
	c.Problems = slices.DeleteFunc(c.Problems, func(problem string) bool {
		return slices.ContainsFunc(other.Problems, func(known string) bool { return remedy.Cause(known) == remedy.Cause(problem) })
	})
}

// Foresee lists the problems of a variant below its remedy.
func (c *Comparison) Foresee(v Variant, after *Comparison) {
	intro := "also resolve this: "
	switch {
	case v.newName != "":
		intro = "if it is now " + v.newName + ", " + intro
	case len(c.Backfills) > 1:
		intro = "if you remove all such calls, " + intro
	default: // it would advise the call that was just removed
		after.withdraw(fillAdvice)
	}
	for _, further := range slices.Backward(after.Problems) {
		c.rewriteProblems(func(problem string) string { return remedy.Then(problem, v.advice, intro+further) })
	}
}
