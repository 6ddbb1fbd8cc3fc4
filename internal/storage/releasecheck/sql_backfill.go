package releasecheck

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// A sqlBackfill is a proposed backfill of whole tables and views.
type sqlBackfill struct {
	*comparer
	declared  []*graph.Node    // the stores that its calls name
	selection *graph.Selection // with the backfills that the release declares; nil if there is nothing to fill
}

// planSQLBackfill finds the calls that fill some stores. A call fills all stores of its statement, which may need further calls upstream.
func (c *comparer) planSQLBackfill(stale []*graph.Node) *sqlBackfill {
	b, usable := &sqlBackfill{comparer: c}, c.usableNodes()
	needed := slices.Clone(stale)
	for i := 0; i < len(needed); i++ {
		for _, root := range c.plan.BackfillRoots(needed[i], usable) {
			stores := []*graph.Node{root}
			if s := c.statements.of(root); s != nil {
				stores = s.stores
			}
			for _, n := range stores {
				b.declared, needed = appendOnce(b.declared, n), appendOnce(needed, n)
			}
		}
	}
	if len(b.declared) > 0 {
		pending, _ := c.pendingBackfills()
		b.selection = c.selectionOf(append(pending, b.declared...))
	}
	return b
}

// isPossible reports whether checkReplayable accepts all operators on the way.
func (b *sqlBackfill) isPossible() bool {
	if b.selection == nil {
		return false
	}
	trial := &comparer{plan: b.plan, stored: b.stored}
	trial.Backfill = b.selection
	for _, n := range b.selection.Nodes(b.selection.Runs) {
		trial.checkReplayable(n)
	}
	return len(trial.Refusals) == 0
}

// calls returns the calls that the release lacks.
func (b *sqlBackfill) calls() (calls remedy.All) {
	var since time.Time
	if b.Backfill != nil { // the calls of one release must agree
		since = b.selection.Since
	}
	for _, n := range b.declared {
		s, revision := b.statements.of(n), b.entryOf(n).Revision+1
		switch {
		case n.Backfill.Revision >= revision:
		case s == nil:
			// a store that Go code has added to the SQL file
			calls = append(calls, remedy.Other.With(backfillCall(n.Declared(), revision, b.selection.Since).In(remedy.Go)))
		default:
			for _, store := range s.stores {
				revision = max(revision, b.entryOf(store).Revision+1, store.Backfill.Revision)
			}
			calls = append(calls, backfillCall(s.Name, revision, since))
		}
	}
	return distinct(calls)
}

// advice says how to run the backfill together with some other calls.
func (b *sqlBackfill) advice(purpose string, others remedy.All) remedy.Remedy {
	fill := remedy.Backfill.With(append(b.calls(), others...))
	var steps []remedy.Remedy
	for _, store := range slices.DeleteFunc(b.selection.Nodes(b.selection.Filled), (*graph.Node).IsSink) {
		for _, sink := range b.sinksOfOtherWindows(b.selection, store) {
			if sink.Topic != "" {
				steps = append(steps, remedy.EmptyTopic.With(sink.Topic))
			}
		}
	}
	switch {
	case b.facts.Savepoint:
		fill = remedy.Then.With(remedy.Otherf("restore the savepoint with the file that wrote it"), fill)
	case b.stored.Outline == nil:
		steps = append(steps, remedy.Otherf(inventory.AdoptRemedy))
	}
	return fill.For(purpose).Also(distinct(steps)...)
}
