package releasecheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// A view (see graph.Node.IsView) must always equal its definition applied to the present rows of its inputs. It never repairs itself:
// a sum that has missed a row subtracts that row when it changes. A release preserves the equality in one of three ways:
//
//   - The view continues. It has the same operation and lineage, its inputs continue too, and it was in use whenever they were.
//   - The view is empty, and so is its input.
//   - The view is backfilled from the present rows of its inputs.
//
// Everything else is refused, so that no list of harmful changes is needed. What cannot be checked is that the user's functions are
// the same.

const fillAdvice = "to compute it from its input"

func (c *comparer) fillRemedy(store *Change) remedy.Remedy {
	return c.backfillRemedy(store.Node).For(fillAdvice)
}

// compareViews refuses views, tables of topics and windows that would not match their input. It needs the changes of all topics in use.
func (c *comparer) compareViews() {
	for i := range c.Changes {
		switch change := &c.Changes[i]; {
		case change.Action == Incompatible, change.Action == Backfilled:
		case change.Node.IsView():
			c.compareView(change)
			c.compareNewFields(change)
		case change.Node.IsTopicTable():
			c.compareTopicTable(change)
			c.compareNewFields(change)
		case c.hasUserWindows(change):
			c.compareNewFields(change)
		}
	}
}

// hasUserWindows reports whether a store aggregates windows whose new fields are certainly the user's. Generated code can gain fields
// with a new version of Weir, and its signature tells what has changed.
func (c *comparer) hasUserWindows(store *Change) bool {
	n := store.Node
	aggregatesWindows := n.ClosesRows() && n.Properties().State == graph.Aggregate
	return aggregatesWindows && n.Signature == "" && !c.storedEntry(store).Unknown.NewFields
}

// compareNewFields refuses a field that is zero in existing rows although their input may give it another value. Weir cannot see how a
// field is computed, so only the user can say that zero is right.
func (c *comparer) compareNewFields(store *Change) {
	effect, unless := effectOfNewField(store.Node)
	for _, field := range store.newFields {
		if effect != "" && !slices.Contains(store.Node.FromNow, field) && !c.isDiscarded(store) {
			store.refuseIncomplete("%s: field %s is new, and %s", store.subject(), field, effect).
				Advise(c.fillRemedy(store), fromNowRemedy(store, field).For("if "+unless))
		}
	}
}

// effectOfNewField says why a zero may be wrong in a store, and when it is not. The result of a join or ranking stands for its parts.
func effectOfNewField(n *graph.Node) (effect, unless string) {
	switch {
	case n.MirrorsTopic():
		return "would stay zero in each existing row until its key gets another record", "no record that was read has the field"
	case n.Rows.Wrapper == graph.GroupWrapper:
		return "would lack the rows that are already in its group, but subtract them when they change", "they contribute nothing to it"
	case n.Rows.ForeignJoin != nil && n.Rows.ForeignJoin.Result == n.ID, n.Rows.Ranking != nil && n.Rows.Ranking.Result == n.ID:
		return "would stay zero in each existing row until one of its inputs changes", "zero is right for those rows"
	case n.ClosesRows() && !n.IsView():
		return "would lack the records that are already in the open windows", "they contribute nothing to it"
	}
	return "", ""
}

func (c *comparer) compareView(view *Change) {
	interruption := c.interruption(view)
	if interruption == "" {
		return
	}
	var missed []string
	fromCopy := remedy.DeriveFromCopy.With()
	holdsData := func(n *graph.Node) bool { return c.holdsData(view, c.changeOf(n)) }
	for _, n := range view.Node.MissedInputs(holdsData) {
		missed = append(missed, c.changeOf(n).subject())
		if n.Kind == graph.RepartitionSink {
			fromCopy = remedy.Sequence.With(fromCopy, remedy.NewRepartition.With(c.changeOf(n).subject()))
		}
	}
	const mismatch = "%s %s, so its rows would not match its input"
	switch {
	case len(missed) > 0 && c.isNew(view) && view.Node.Derived:
		view.refuseIncomplete("%s %s%s, so it would lack what is already in %s", view.subject(), view.location(), interruption,
			strings.Join(missed, " and ")).Advise(c.fillRemedy(view), remedy.RenameUnknown.With().For("if it had another name"))
	case len(missed) > 0 && c.isNew(view):
		view.refuseIncomplete("%s %s, so it would lack what is already in %s", view.subject(), interruption, strings.Join(missed, " and ")).
			Advise(c.fillRemedy(view), fromCopy)
	case len(missed) > 0:
		view.refuseIncomplete(mismatch, view.subject(), interruption).Advise(c.keepRemedy(view), c.fillRemedy(view))
	case holdsData(view.Node):
		view.refuseIncomplete(mismatch, view.subject(), interruption).Advise(c.keepRemedy(view), emptyRemedy)
	}
}

// keepRemedy says how to keep the rows of a view. Its lineage includes names, so a rename that was not declared changes it too.
func (c *comparer) keepRemedy(view *Change) remedy.Remedy {
	if is := inventory.StampOf(view.Node); assumedStamp(is, c.storedEntry(view)).Lineage != is.Lineage {
		return remedy.RevertOrRename.With()
	}
	return remedy.Revert.With()
}

// interruption says why a view does not continue, or returns "".
func (c *comparer) interruption(view *Change) string {
	if c.isNew(view) {
		return "starts empty"
	}
	stored := c.storedEntry(view)
	if stored.IsRedefined(view.Node) {
		return redefinition(stored, view)
	}
	is := inventory.StampOf(view.Node)
	switch was := assumedStamp(is, stored); {
	case is.Op != was.Op && (view.Node.Rows.ForeignJoin != nil || !view.migratesRows()): // a migration cannot add or remove rows
		return fmt.Sprintf("is now computed by %s but was by %s", is.Op, was.Op)
	case is.Order != was.Order:
		return fmt.Sprintf("now keeps the %s but kept the %s", cmp.Or(is.Order, "aggregate"), cmp.Or(was.Order, "aggregate"))
	case view.Node.Derived && (was.Lineage == "" || !stored.HasSignatureOf(view.Node)): // Derived or Signature is new
	case is.Lineage != was.Lineage:
		return fmt.Sprintf("is now derived from %s but was from %s", is.Lineage, was.Lineage)
	}
	for _, n := range view.Node.InputStores() {
		switch in := c.changeOf(n); {
		case c.isNew(in):
			return fmt.Sprintf("is derived from %s, which starts empty", in.subject())
		case stored.Unused != nil && !sameTime(stored.Unused, c.storedEntry(in).Unused): // RecordUsage marks all topics at once
			return fmt.Sprintf("has missed the changes of %s since %s", in.subject(), stored.Unused.Format(unusedLayout))
		}
	}
	return ""
}

func sameTime(a, b *time.Time) bool { return a != nil && b != nil && a.Equal(*b) }

// compareTopicTable refuses a table whose topic the application has read without it.
func (c *comparer) compareTopicTable(table *Change) {
	if table.Node.Derived {
		c.compareDerivedTable(table)
		return
	}
	source, _, _ := c.plan.KeySource(table.Node)
	if c.hasMissed(table, source.Topic) && !c.isDiscarded(table) {
		choices := []remedy.Remedy{remedy.RenameUnknown.With().For("if the table had another name"), c.fillRemedy(table)}
		if c.facts.Losses[source.Topic] != LostUnread {
			choices = append(choices, remedy.UseToTable.With().Also(c.restartViews(table.Node)...))
		}
		table.refuseIncomplete("%s would lack the rows that the application has already read from topic %s",
			table.subject(), source.Topic).Advise(choices...)
	}
}

// restartViews continues the advice to give a table another name, so that it starts empty. The views that are derived from it must then
// start empty too, and so must their repartition topics.
func (c *comparer) restartViews(table *graph.Node) (steps []remedy.Remedy) {
	restarted := map[*graph.Node]bool{table: true}
	for _, n := range c.plan.Nodes { // a view follows its inputs
		if !n.IsView() || n.Signature != "" || !slices.ContainsFunc(n.InputStores(), func(in *graph.Node) bool { return restarted[in] }) {
			continue
		}
		if restarted[n] = true; c.plan.ResultOf(n) == n && c.entryOf(n).Role != "" {
			steps = append(steps, remedy.NewViewNames.With(c.SubjectOf(n)))
		}
		if _, ok := c.deployed(n); ok {
			steps = append(steps, remedy.Declare.With(remedy.DroppedCall.With(n.Name)))
		}
	}
	return steps
}

// compareDerivedTable is compareTopicTable for a table that may have several sources, and stateless operators in between.
func (c *comparer) compareDerivedTable(table *Change) {
	n, stored := table.Node, c.storedEntry(table)
	cause, keep := table.location(), remedy.RenameUnknown.With().For("if the table had another name")
	switch {
	case c.isDiscarded(table):
		return
	case stored.IsRedefined(n):
		cause, keep = redefinition(stored, table)+", so it ", remedy.Revert.With()
	case !c.isNew(table) && stored.Unused == nil:
		return
	}
	fill := c.fillRemedy(table)
	if c.facts.Stateless { // it had no table to rename
		keep = remedy.NewApplication.With()
		if c.stored.Outline == nil {
			fill = fill.Also(remedy.Otherf(inventory.AdoptRemedy))
		}
	}
	for _, source := range c.plan.Upstream(n) {
		lacksRows := c.hasMissed(table, source.Topic) || (stored.IsRedefined(n) && c.hasRead(source.Topic))
		if source.Kind == graph.Source && !source.ServesEdits() && lacksRows {
			table.refuseIncomplete("%s %swould lack the rows that the application has already read from topic %s",
				table.subject(), cause, source.Topic).Advise(fill, keep)
			return
		}
	}
}

// isNew reports whether a topic begins without its past. One that is in use but not found is not new: it may be missing only from
// outdated metadata, while another instance already writes it.
func (c *comparer) isNew(change *Change) bool {
	switch stored := c.storedEntry(change); {
	case c.isDiscarded(change):
		return true
	case stored.Role == "": // an administrator may have created it. Without any entries, the inventory may have been lost instead.
		return change.Stored == "" || len(c.stored.Topics) > 0 && c.facts.Empty[change.Stored]
	default: // it was deleted after its store had been dropped
		return stored.Unused != nil && c.facts.IDs != nil && stored.ID != "" && c.facts.IDs[c.storedName(change.Topic)] != stored.ID
	}
}

// isDiscarded reports whether a restore leaves out the data of a topic that the topology still uses.
func (c *comparer) isDiscarded(change *Change) bool {
	return c.facts.Savepoint && slices.ContainsFunc(c.facts.Drop, change.Node.HasName)
}

// holdsData reports whether a topic may have rows or unprocessed records. If so, it notes that the verdict on view depends on that.
func (c *comparer) holdsData(view, of *Change) bool {
	if of.Stored == "" || c.facts.Empty[of.Stored] || c.isNew(of) {
		return false
	}
	view.UnlessEmpty = append(view.UnlessEmpty, of.Stored)
	return true
}

func (c *comparer) changeOf(n *graph.Node) *Change {
	return &c.Changes[slices.IndexFunc(c.Changes, func(change Change) bool { return change.Node == n })]
}

func (c *comparer) storedEntry(change *Change) inventory.Topic {
	return c.stored.Topics[c.storedName(change.Topic)]
}

func (c *Change) refuseIncomplete(format string, args ...any) *remedy.Problem {
	if c.Action != Incompatible {
		c.Action = Incomplete
	}
	return c.refuse(format, args...)
}
