package inventory

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A Stamp records how the rows of a store were computed, which their encoding does not show. A release may use the rows only if it
// needs the same stamp, or declares what becomes of the difference.
//
// Versions of Weir that do not know stamps erase them. An entry without one is stamped by the next topology that starts.
type Stamp struct {
	Op      string   `json:"op"`                // see graph.Operation
	Lineage string   `json:"lineage,omitempty"` // of a view; see graph.Node.Lineage
	Order   string   `json:"order,omitempty"`   // of a ranking; see graph.Ranking
	Sides   []string `json:"sides,omitempty"`   // of a stream-stream join; see graph.Node.JoinSides
	Timers  []string `json:"timers,omitempty"`  // those that the processor declares; Topic.Pieces also has all earlier ones
}

func stampOf(n *graph.Node) *Stamp {
	s := &Stamp{Op: n.Op.Name, Sides: n.JoinSides()}
	if n.MirrorsTopic() { // a table keeps its rows when it is rewritten with ToTable, to get a TTL for example
		s.Op = graph.OpToTable.Name
	}
	if n.IsView() {
		s.Lineage = n.Lineage()
	}
	if ranking := n.Rows.Ranking; ranking != nil {
		s.Order = ranking.Order
	}
	for _, name := range slices.Sorted(maps.Keys(n.Store.Pieces)) {
		if isTimer(n.Store.Pieces[name].Kind) {
			s.Timers = append(s.Timers, name)
		}
	}
	return s
}

// isTimer reports whether a kind of state variable holds deadlines that the processor has set. A schedule does not: it starts itself.
func isTimer(kind string) bool { return kind == "timer" || kind == "wall-timer" }

// compareOperation refuses to continue rows that another operation has computed, unless a migration converts them. compareViews
// judges views, which can be wrong without holding rows.
func (c *Change) compareOperation(t, stored Topic) {
	if stored.Stamp == nil || t.Stamp.Op == stored.Stamp.Op || c.Node.IsView() || c.migratesRows() {
		return
	}
	c.refuse("%s: the operation is now %s but was %s, so the stored rows would mean something else"+remedy.List(
		"to keep the state, revert the change",
		emptyRemedy,
	), c.subject(), t.Stamp.Op, stored.Stamp.Op)
}

// migratesRows reports whether a migration converts the store's own values, as opposed to a state variable or a side of a join.
func (c *Change) migratesRows() bool {
	return slices.ContainsFunc(c.Migrate, func(m graph.Migration) bool { return m.Part == "" })
}

// compareSides refuses a join whose inputs have changed places. The types do not show that if both have the same one.
func (c *Change) compareSides(t, stored Topic) {
	if stored.Stamp == nil || len(stored.Stamp.Sides) != 2 {
		return
	}
	if left, right := stored.Stamp.Sides[0], stored.Stamp.Sides[1]; left != right && slices.Equal(t.Stamp.Sides, []string{right, left}) {
		c.refuse("%s: the left input is now %s but was %s, so stored records would be joined with their own stream"+remedy.List(
			"to keep the state, revert the change",
			emptyRemedy,
		), c.subject(), right, left)
	}
}

// compareTimers refuses to abandon the pending deadlines of a timer.
func (c *comparer) compareTimers(change *Change, t, stored Topic) {
	for _, name := range lastTimers(t, stored) {
		switch _, declared := t.Pieces[name]; {
		case declared:
		case c.dropped(change, name):
			change.note("drops timer %s", name)
		default:
			change.refuse("%s: timer %s was removed or renamed, so its pending deadlines would never fire"+remedy.List(
				`if it was renamed, declare top.Renamed("%[3]s.%[2]s", "%[3]s.new-name")`,
				"to give them up, %[4]s",
			), change.subject(), name, change.Name, dropRemedy(change.Name, name))
		}
	}
}

// lastTimers returns the timers of the release that wrote stored. Without a stamp, it cannot tell them from those that were removed
// long ago. It then returns none unless t adds a timer, because t may be the very release that has been running.
func lastTimers(t, stored Topic) (names []string) {
	if stored.Stamp != nil {
		return stored.Stamp.Timers
	}
	if !slices.ContainsFunc(t.Stamp.Timers, func(name string) bool { return stored.Pieces[name].Kind == "" }) {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(stored.Pieces)) {
		if isTimer(stored.Pieces[name].Kind) {
			names = append(names, name)
		}
	}
	return names
}
