package releasecheck

import (
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// Signatures tell whether the stores of a view can go on working. This file tells whether the rows of an updating view would still equal
// its query: a row is computed again only when it changes, and a new view would see only later input. Append-only views may change from
// now on.

// compareViewRows follows compareViews, whose refusals take precedence.
func (c *comparer) compareViewRows() {
	isEdited := func(s *statement) bool {
		return s.deployed.Kind == "" || len(differingKeys(s.deployed.Clauses, s.Clauses)) > 0
	}
	if !slices.ContainsFunc(c.statements.list, isEdited) { // the digests of another version of Weir must not refuse an unchanged file
		return
	}
	for _, s := range c.statements.list {
		hasOtherColumns := len(differingKeys(s.deployed.Columns, s.Columns)) > 0
		if i := slices.IndexFunc(s.stores, func(n *graph.Node) bool { return n.Declared() == s.Name }); i >= 0 && s.Columns != nil {
			c.compareViewTable(c.changeOf(s.stores[i]), hasOtherColumns)
		} else if hasOtherColumns {
			c.checkClosedWindows(s)
		}
	}
}

// compareViewTable judges the store that has the rows of a view, and those that it is computed from. sqlRefusal words the refusals.
func (c *comparer) compareViewTable(table *Change, hasOtherColumns bool) {
	// The past of a lookup has no defined result, so such a view begins now.
	lacksPast := c.isNew(table) && c.planSQLBackfill([]*graph.Node{table.Node}).isPossible()
	for _, n := range c.plan.Upstream(table.Node) {
		s := c.statements.of(n)
		if n.Kind != graph.Stateful || s == nil || !c.hasReadInputOf(n) {
			continue
		}
		store := c.changeOf(n)
		hasOtherFilters := s.deployed.Filters != "" && s.deployed.Filters != s.Filters && !c.isNew(store)
		isStale := hasOtherFilters || store == table && (lacksPast || hasOtherColumns && !c.isNew(table))
		if isStale && store.Action != Backfilled && len(store.Refusals) == 0 && !c.isDiscarded(store) {
			store.refuseIncomplete("%s would not equal its query", store.subject())
		}
	}
}

func (c *comparer) hasReadInputOf(store *graph.Node) bool {
	return slices.ContainsFunc(c.plan.RecordSources(store), func(source *graph.Node) bool { return c.hasRead(source.Topic) })
}

// checkClosedWindows refuses other columns in the sink of a windowed view. A backfill with a start time declares that the past may differ.
func (c *comparer) checkClosedWindows(s *statement) {
	keepsSink := func(option string) bool {
		sink := s.Clauses[graph.OptionClause+option]
		return sink != "" && sink == s.deployed.Clauses[graph.OptionClause+option]
	}
	hasStartTime := slices.ContainsFunc(s.stores, func(n *graph.Node) bool {
		return c.changeOf(n).Action == Backfilled && !c.Backfill.Since.IsZero()
	})
	if (keepsSink("topic") || keepsSink("table")) && !hasStartTime {
		p := c.refuse("%s has other columns, but the rows of its closed windows would keep the old ones", s.subject())
		p.Subject, p.Language = s.Name, remedy.SQL
		p.Advise(remedy.NewViewSink.With(), remedy.RevertEdit.With())
	}
}
