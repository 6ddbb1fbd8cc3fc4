package releasecheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// compareStamps refuses to continue stored rows that were computed in another way.
func (c *comparer) compareStamps(change *Change, t, stored inventory.Topic) {
	stored.Stamp = assumedStamp(t.Stamp, stored)
	change.compareOperation(t, stored)
	change.compareSides(t, stored)
	change.compareAggregates(t, stored)
	c.compareTimers(change, t, stored)
}

// assumedStamp returns the stamp of a stored entry. If that is unknown, it assumes the present one, because the release may be the one that
// has been running. Only a new timer shows otherwise, and then any timer that the store ever had may have been renamed.
func assumedStamp(now *inventory.Stamp, stored inventory.Topic) *inventory.Stamp {
	if stored.Stamp != nil {
		return stored.Stamp
	}
	assumed := *now
	if slices.ContainsFunc(now.Timers, func(name string) bool { return stored.Pieces[name].Kind == "" }) {
		assumed.Timers = slices.DeleteFunc(slices.Sorted(maps.Keys(stored.Pieces)), func(name string) bool {
			return !inventory.IsTimer(stored.Pieces[name].Kind)
		})
	}
	return &assumed
}

// compareOperation refuses to continue rows that another operation has computed, unless a migration converts them. compareViews
// judges views, which can be wrong without holding rows.
func (c *Change) compareOperation(t, stored inventory.Topic) {
	if t.Stamp.Op == stored.Stamp.Op || c.Node.IsView() || c.migratesRows() {
		return
	}
	c.refuse("%s: the operation is now %s but was %s, so the stored rows would mean something else",
		c.subject(), t.Stamp.Op, stored.Stamp.Op).Advise(revertRemedy, emptyRemedy)
}

// migratesRows reports whether a migration converts the store's own values, as opposed to a state variable or a side of a join.
func (c *Change) migratesRows() bool {
	return slices.ContainsFunc(c.Migrate, func(m graph.Migration) bool { return m.Part == "" })
}

// continues reports whether s computes rows as was does, as far as both say.
func continues(s, was *inventory.Stamp) bool {
	sameLineage := s.Lineage == was.Lineage || s.Lineage == "" || was.Lineage == ""
	return s.Op == was.Op && s.Order == was.Order && sameLineage && exchangedSides(s, was) == "" && changedAggregate(s, was) == ""
}

// exchangedSides says how the inputs of a join have changed places, or returns "". The types do not show that if both have the same one.
func exchangedSides(s, was *inventory.Stamp) string {
	for _, names := range [][2][]string{{s.Sides, was.Sides}, {s.Branches, was.Branches}} {
		switch now, before := names[0], names[1]; {
		case len(before) != 2 || before[0] == before[1]:
		case slices.Equal(now, before):
			return ""
		case slices.Equal(now, []string{before[1], before[0]}):
			return fmt.Sprintf("the left input is now %s but was %s", before[1], before[0])
		}
	}
	if s.FirstBranch != "" && was.FirstBranch != "" && s.FirstBranch != was.FirstBranch {
		return fmt.Sprintf("the input that is declared first is now the %s one but was the %s one", s.FirstBranch, was.FirstBranch)
	}
	return ""
}

// compareSides refuses a join whose inputs have changed places.
func (c *Change) compareSides(t, stored inventory.Topic) {
	if len(stored.Stamp.Sides) != 2 {
		return
	}
	if exchange := exchangedSides(t.Stamp, stored.Stamp); exchange != "" {
		c.refuse("%s: %s, so stored records would be joined with their own stream instead of the join's other input",
			c.subject(), exchange).Advise(revertRemedy, emptyRemedy)
	}
}

// changedAggregate describes a field that another function of Summarize has computed, or returns "".
func changedAggregate(s, was *inventory.Stamp) string {
	for _, path := range slices.Sorted(maps.Keys(s.Aggregates)) {
		if before, ok := was.Aggregates[path]; ok && before != s.Aggregates[path] {
			return fmt.Sprintf("%s is now %s but was %s", strings.TrimSpace("the aggregate "+path), s.Aggregates[path], before)
		}
	}
	return ""
}

// compareAggregates refuses to continue the result of one function of Summarize with another, unless a migration converts it.
func (c *Change) compareAggregates(t, stored inventory.Topic) {
	if len(stored.Stamp.Aggregates) == 0 || len(c.Migrate) > 0 {
		return
	}
	if change := changedAggregate(t.Stamp, stored.Stamp); change != "" {
		p := c.refuse("%s: %s, so the stored rows would mean something else", c.subject(), change)
		p.Advise(revertRemedy)
		if !c.Node.IsView() { // which cannot start empty
			p.Advise(emptyRemedy)
		}
	}
	if c.Node.Rows.Keys == graph.SlidingKeys { // it stores its input, from which it computes every aggregate
		return
	}
	if len(t.Stamp.Aggregates) <= len(stored.Stamp.Aggregates) && t.Shapes[""].Fields == nil { // only a Go name may have changed
		return
	}
	for _, path := range slices.Sorted(maps.Keys(t.Stamp.Aggregates)) { // a field is also new if nothing has computed it so far
		isNew := func(field string) bool { return strings.HasPrefix(path+".", field+".") }
		if _, had := stored.Stamp.Aggregates[path]; !had && !slices.ContainsFunc(c.newFields, isNew) {
			c.newFields = append(c.newFields, path)
		}
	}
}

// compareTimers refuses to abandon the pending deadlines of a timer.
func (c *comparer) compareTimers(change *Change, t, stored inventory.Topic) {
	for _, name := range stored.Stamp.Timers {
		switch _, declared := t.Pieces[name]; {
		case declared:
		case c.dropped(change, name):
			change.note("drops timer %s", name)
		default:
			change.refuse("%s: timer %s was removed or renamed, so its pending deadlines would never fire", change.subject(), name).
				Advise(renameRemedy(change.Name+"."+name, change.Name+".new-name"), dropRemedy(change.Name, name).For("to give them up"))
		}
	}
}
