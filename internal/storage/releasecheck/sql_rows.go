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
			c.checkClosedWindows(s, "columns")
		} else if s.Columns != nil && c.readsThroughOtherFilters(s) {
			c.checkClosedWindows(s, "filters")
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
		hasOtherFilters := s.hasOtherFilters() && !c.isNew(store)
		isStale := hasOtherFilters || store == table && (lacksPast || hasOtherColumns && !c.isNew(table))
		if isStale && store.Action != Backfilled && len(store.Refusals) == 0 && !c.isDiscarded(store) {
			store.refuseIncomplete("%s would not equal its query", store.subject())
		}
	}
}

func (s *statement) hasOtherFilters() bool {
	return s.deployed.Filters != "" && s.deployed.Filters != s.Filters
}

// readsThroughOtherFilters includes the views that a statement reads, because they can have its windows.
func (c *comparer) readsThroughOtherFilters(s *statement) bool {
	names := []string{s.Name}
	for i := 0; i < len(names); i++ {
		in := c.statements.find(func(other *statement) bool { return other.Name == names[i] })
		if in.hasOtherFilters() {
			return true
		}
		names = append(names, slices.DeleteFunc(slices.Clone(in.Reads), func(name string) bool { return slices.Contains(names, name) })...)
	}
	return false
}

func (c *comparer) hasReadInputOf(store *graph.Node) bool {
	return slices.ContainsFunc(c.plan.RecordSources(store), func(source *graph.Node) bool { return c.hasRead(source.Topic) })
}

// checkClosedWindows refuses an edit of a windowed view that keeps its sink. A backfill with a start time lets the past differ.
func (c *comparer) checkClosedWindows(s *statement, edited string) {
	keepsSink := func(option string) bool {
		sink := s.Clauses[graph.OptionClause+option]
		return sink != "" && sink == s.deployed.Clauses[graph.OptionClause+option]
	}
	hasStartTime := slices.ContainsFunc(s.stores, func(n *graph.Node) bool {
		return c.changeOf(n).Action == Backfilled && !c.Backfill.Since.IsZero()
	})
	if (keepsSink("topic") || keepsSink("table")) && !hasStartTime {
		p := c.refuse("%s has other %s, but the rows of its closed windows would keep the old ones", s.subject(), edited)
		p.Subject, p.Language = s.Name, remedy.SQL
		p.Advise(remedy.NewViewSink.With(), remedy.RevertEdit.With())
	}
}
