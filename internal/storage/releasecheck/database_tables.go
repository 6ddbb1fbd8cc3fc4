package releasecheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// compareTableSinks judges the database tables of SQL views, and the topics that hold their rows.
func (c *comparer) compareTableSinks() {
	if c.stored.Outline == nil || c.facts.Savepoint {
		return
	}
	for _, n := range c.plan.Nodes {
		switch s := c.Backfill; {
		case n.Kind == graph.Sink && remedy.IsSQL(n.Where) && n.ReceivesRows() && (s == nil || !s.Filled[n.ID]):
			c.checkNewTopic(n, n.InputStores()[0])
		case n.Kind != graph.Database:
		case s != nil && s.ReplacesRows(n) && !s.Existing[n.ID]:
			c.Warnings = append(c.Warnings, fmt.Sprintf("table %s must be missing or empty, unless this application has written it", n.Name))
		case s != nil && s.ReplacesRows(n):
			c.Warnings = append(c.Warnings, fmt.Sprintf("table %s gets the rows of its view, and loses all others", n.Name))
		case n.HoldsTable():
			c.checkCommonStart(n, n.InputStores()[0])
		case s != nil && remedy.IsSQL(n.Where) && s.LeavesStale(n):
			c.checkStaleTable(n)
		}
	}
}

// A StaleTable is the database table of an append-only or windowed view whose stores a backfill fills. It gets nothing for the past.
type StaleTable struct {
	Sink *graph.Node
	// IsRequested says that a call names the view and has no start time, and so asks for all its results.
	IsRequested bool
}

// Refusal is the problem of a table that IsRequested, and is known not to have those results. defect follows the table's name.
func (t StaleTable) Refusal(defect string) remedy.Problem {
	return remedy.NewProblem(
		fmt.Sprintf("cannot backfill: table %s %s, and cannot be corrected, because its view is append-only or windowed", t.Sink.Name, defect),
		"to get all past results, give the view a new table",
		"to leave the table as it is, give CALL backfill a start time as its third argument, such as '2026-03-01 00:00Z'")
}

// checkStaleTable refuses if the view computes other results than those in its table. Otherwise they may well be right.
func (c *comparer) checkStaleTable(sink *graph.Node) {
	s, table, isEdited := c.Backfill, StaleTable{Sink: sink}, false
	pending, _ := c.pendingBackfills()
	for _, store := range pending {
		view := c.statements.of(store)
		if view != nil && strings.HasPrefix(view.Where, sink.Where+":") && slices.Contains(s.Unfilled(store), sink) {
			table.IsRequested = s.Since.IsZero()
			isEdited = isEdited || !s.Existing[store.ID] || c.entryOf(store).IsRedefined(store)
		}
	}
	if table.IsRequested && isEdited {
		c.Refusals = append(c.Refusals, table.Refusal("has the results of the deployed query"))
		return
	}
	c.StaleTables = append(c.StaleTables, table)
	c.Warnings = append(c.Warnings, fmt.Sprintf("table %s keeps its old rows, because its view is append-only or windowed; "+
		"to get the past results, give the view a new table in this release", sink.Name))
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

// checkNewTopic refuses a new topic for the existing rows of a view. It would receive only those that change.
func (c *comparer) checkNewTopic(sink, store *graph.Node) {
	_, hasSink := c.deployed(sink)
	if _, hasStore := c.deployed(store); hasStore && !hasSink {
		p := c.refuse("topic %s has not received the rows of view %s so far, and would differ from it", sink.Topic, store.Declared())
		p.Language = remedy.SQL
		p.Advise(c.correctionRemedy(sink, 1))
	}
}
