package inventory

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// compareTableSinks judges the database tables of SQL views.
func (c *comparer) compareTableSinks() {
	if c.stored.Outline == nil || c.facts.Savepoint {
		return
	}
	for _, n := range c.plan.Nodes {
		switch s := c.Backfill; {
		case n.Kind != graph.Database:
		case s != nil && s.ReplacesRows(n) && !s.Existing[n.ID]:
			c.Warnings = append(c.Warnings, fmt.Sprintf("table %s must be missing or empty, unless this application has written it", n.Name))
		case s != nil && s.ReplacesRows(n):
			c.Warnings = append(c.Warnings, fmt.Sprintf("table %s gets the rows of its view, and loses all others", n.Name))
		case n.HoldsTable():
			c.checkCommonStart(n, n.InputStores()[0])
		case s != nil && remedy.IsSQL(n.Where) && s.LeavesStale(n):
			c.Warnings = append(c.Warnings, fmt.Sprintf("table %s keeps its old rows, because its view is append-only or windowed; "+
				"to get the past results, give the view a new table in this release", n.Name))
		}
	}
}

// checkCommonStart refuses a release in which only one of a view's store and its database table is new. They would never be equal.
func (c *comparer) checkCommonStart(sink, store *graph.Node) {
	revision, hasSink := c.deployed(sink)
	if _, hasStore := c.deployed(store); hasStore == hasSink {
		return
	}
	p := c.refuse("table %s has not received the rows of view %s so far, and would differ from it", sink.Name, store.Declared())
	p.Language = remedy.LanguageAt(sink.Where)
	if hasSink {
		p.Advise(c.backfillRemedy(store))
	} else {
		p.Advise(remedy.Backfill.With(remedy.BackfillCall.With(sink.Declared(), revision+1)))
	}
}
