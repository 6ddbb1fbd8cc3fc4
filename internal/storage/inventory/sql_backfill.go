package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/graph"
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
	return len(trial.Problems) == 0
}

// calls returns the calls that the release lacks.
func (b *sqlBackfill) calls() (calls []string) {
	since := ""
	if t := b.selection.Since; b.Backfill != nil && !t.IsZero() { // the calls of one release must agree
		since = ", '" + t.UTC().Format("2006-01-02 15:04:05.999999Z") + "'"
	}
	for _, n := range b.declared {
		s, revision := b.statements.of(n), b.entryOf(n).Revision+1
		switch {
		case n.Backfill.Revision >= revision:
		case s == nil:
			calls = append(calls, backfillCall(n, revision, b.selection.Since))
		default:
			for _, store := range s.stores {
				revision = max(revision, b.entryOf(store).Revision+1, store.Backfill.Revision)
			}
			calls = appendOnce(calls, fmt.Sprintf("CALL backfill('%s', %d%s);", s.Name, revision, since))
		}
	}
	return calls
}

// advice says how to run the backfill together with some other calls.
func (b *sqlBackfill) advice(others []string) string {
	text := "add " + strings.Join(append(b.calls(), others...), " ") + ` and run "streamrun deploy"`
	var steps []string
	for _, store := range slices.DeleteFunc(b.selection.Nodes(b.selection.Filled), (*graph.Node).IsSink) {
		for _, sink := range b.sinksOfOtherWindows(b.selection, store) {
			if sink.Topic != "" {
				steps = appendOnce(steps, NewSinkRemedy(sink))
			}
		}
	}
	switch {
	case b.facts.Savepoint:
		text = "restore the savepoint with the file that wrote it, then " + text
	case b.stored.Outline == nil:
		steps = append(steps, AdoptRemedy)
	}
	return text + also(steps)
}
