package releasecheck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/store"
)

// Compare determines what the topology p does with the state that stored describes, which is nil if there is none. tasks holds the
// task count of each sub-topology. It is a pure function; plan, doctor, startup and restore all decide by it.
func Compare(p *graph.Plan, tasks []int32, stored *inventory.Inventory, f Facts) *Comparison {
	c := newComparer(p.App, stored, f)
	c.plan, c.nodes, c.drops = p, inventory.NodesOf(p), slices.Concat(p.Dropped, f.Drop)
	c.statements, c.Next.Statements = statementsOf(p, c.stored), inventory.DefinitionsOf(p)
	c.Next.DeadLetters, c.language = p.DeadLetterTopics(), p.Language()
	c.selectBackfill()
	want := inventory.Of(p, tasks)
	c.chooseReductions(want)
	for _, name := range slices.Sorted(maps.Keys(want)) {
		partitions := want[name].Partitions
		if n := c.nodes[name]; n.Twin != nil && len(p.SubOf(n.Twin).Stores) > 0 {
			partitions = tasks[p.SubOf(n.Twin).ID]
		}
		c.compareTopic(name, want[name], partitions)
	}
	c.comparePartials()
	c.compareViews()
	c.compareHistories()
	c.compareViewRows()
	c.compareReturningSources()
	c.Next.Outline = inventory.OutlineOf(p).Continuing(c.stored.Outline)
	c.compareOrphans()
	c.compareTableSinks()
	c.checkBackfill()
	c.checkOffers()
	if !f.Savepoint {
		c.Next.Edits = slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.stored.Edits, p.EditTopics()))))
		c.Next.Aliases, c.Next.StaleSinks = inventory.AliasesOf(p), nil
		c.Next.ReleaseReservations()
		c.checkRestoreMark()
		c.compareStructure(p)
		c.compareFilledSinks()
		c.cautionOfRowFilters()
		c.compareOffsets(p, tasks)
	}
	return c.finish()
}

// comparer holds the inputs and the result of one comparison.
type comparer struct {
	Comparison
	app    string
	plan   *graph.Plan
	stored *inventory.Inventory // never nil
	facts  Facts
	nodes  map[string]*graph.Node // by topic
	drops  []string

	recomputed []*statement // that a declared backfill must fill too
	stops      []stop
}

func newComparer(app string, stored *inventory.Inventory, f Facts) *comparer {
	f.App = cmp.Or(f.App, app)
	c := &comparer{app: app, stored: stored.Clone(), facts: f}
	c.Changes, c.historyLossOf = []Change{}, c.historyLoss
	c.StoredKeyOf = func(store *graph.Node) string { return c.entryOf(store).Key }
	if c.Next = stored.Clone(); f.Savepoint {
		c.Next = (*inventory.Inventory)(nil).Clone()
	}
	return c
}

func (c *comparer) finish() *Comparison {
	var problems []remedy.Problem
	for _, change := range c.Changes {
		language := c.language
		if change.Node != nil {
			language = remedy.LanguageAt(change.Node.Where)
		}
		for i := range change.Refusals {
			change.Refusals[i].Language = language
		}
		if change.statement == nil {
			problems = append(problems, change.Refusals...)
		}
	}
	problems = append(problems, c.reportByStatement()...)
	c.Refusals = distinct(append(problems, c.Refusals...))
	c.render()
	c.reportStops()
	for _, reason := range c.Restores {
		c.rewrites = append(c.rewrites, remedy.Problem{Cause: reason, Remedies: []remedy.Remedy{rewriteRemedy}})
	}
	switch {
	case len(c.Refusals) > 0:
		c.Verdict = Refused
	case c.Backfill != nil:
		c.Verdict = NeedsBackfill
	case len(c.Restores) > 0 || c.facts.Savepoint:
		c.Verdict = NeedsRestore
	case len(c.Reasons) > 0:
		c.Verdict = StopFirst
	default:
		c.Verdict = Rolling
	}
	return &c.Comparison
}

// noID is the ID of every topic on brokers without topic IDs.
var noID = kadm.TopicID{}.String()

// compareTopic judges one topic of the topology, and records it in Next. partitions is the count that it needs, or 0 for any.
func (c *comparer) compareTopic(name string, t inventory.Topic, partitions int32) {
	from := c.storedName(name)
	stored, recorded := c.stored.Topics[from]
	change := Change{Name: t.Store, Role: t.Role, Action: StartsEmpty, Topic: name, ToPartitions: partitions, Node: c.nodes[name]}
	if change.Node != nil {
		change.Name = change.Node.Declared()
	}
	change.statement = c.statements.byPart[change.Name]
	exists := recorded
	if c.facts.IDs != nil {
		t.ID, exists = c.facts.IDs[from], c.facts.IDs[from] != ""
	}
	switch {
	case c.Backfill != nil && c.Backfill.Replaces(change.Node):
		if change.Action = Backfilled; recorded {
			c.describeData(&change, from)
		}
		t.Revision = max(t.Revision, stored.Revision)
	case stored.ID != "" && !exists:
		change.note("its topic no longer exists")
		if !c.facts.Savepoint { // it may be too new to be in the metadata, so keep the entry until its ID is known
			t = stored
		}
	case !exists, !recorded && slices.Contains(c.stored.Reserved, from):
	case stored.Role == "" || t.ID != "" && stored.ID != "" && stored.ID != noID && stored.ID != t.ID:
		c.describeData(&change, from)
		if !c.facts.Empty[from] {
			change.Action = Kept
			change.note("not in the inventory, so its contents cannot be checked")
		}
	default:
		c.describeData(&change, from)
		c.compareContents(&change, &t, stored)
	}
	isDeployed := len(c.stored.Inputs) > 0 || c.stored.Outline != nil || c.facts.Stateless
	if t.Role != inventory.DatabaseLog && isDeployed && (!recorded || stored.Unused != nil) {
		c.stopFor(&change, "%s is not part of the deployed version", change.subject())
	}
	if len(change.Migrate) == 0 { // the fields of a new type hold the old values, so a rollback must not drop them
		c.noteAdditions(change.Name, t, stored)
	}
	c.comparePartitions(&change)
	if len(change.Refusals) > 0 {
		change.Action = Incompatible
		c.offerBackfill(&change, stored)
	}
	c.Next.Topics[name], c.Changes = t, append(c.Changes, change)
}

// storedName returns the name that a topic of the topology has in the stored inventory.
func (c *comparer) storedName(topic string) string {
	return c.facts.App + strings.TrimPrefix(topic, c.app)
}

// unusedLayout formats Topic.Unused.
const unusedLayout = "2006-01-02 15:04 MST"

// describeData notes where the stored data is, and its size.
func (c *comparer) describeData(change *Change, topic string) {
	change.Stored, change.FromPartitions, change.Bytes = topic, c.facts.Partitions[topic], -1
	if n, ok := c.facts.Bytes[topic]; ok {
		change.Bytes = n
	}
}

// compareContents judges the types of an existing topic, and carries over to t what its stored data still has.
func (c *comparer) compareContents(change *Change, t *inventory.Topic, stored inventory.Topic) {
	empty := c.facts.Empty[change.Stored]
	if stored.ExactShapes {
		stored.Shapes, stored.KeyShapes = certain(stored.Shapes), certain(stored.KeyShapes)
	}
	if change.Action = Kept; change.Node != nil && change.Name != change.Node.Name {
		change.Action = Renamed
		change.Notes = append(change.Notes, storedAs(change.Node.Name))
	}
	if c.facts.Savepoint {
		stored.Writers = 0 // a restore rewrites the watermark records
	}
	if n := change.Node; n != nil && n.Twin != nil && t.Placed == stored.Placed && !feedsState(c.plan, n) {
		stored.Hash = t.Hash
	}
	if stored.Format <= store.Format && c.compareSignature(change, stored) {
		return
	}
	cause, _ := encodingProblem(*t, change, stored)
	mismatch := cause != ""
	if empty && mismatch && c.facts.Savepoint && t.Role == stored.Role && stored.PlacesLike(*t) {
		change.Action, change.Stored = StartsEmpty, ""
		return
	}
	if !empty || mismatch {
		change.Migrate = c.pendingMigrations(change, *t, stored)
	}
	for _, m := range change.Migrate {
		change.Action = Migrated
		change.note("converted by Migrate at %s", m.Where)
		c.Restores = append(c.Restores, fmt.Sprintf("%s holds values of the old type of the Migrate call at %s", change.subject(), m.Where))
	}
	stored = migrated(*t, stored, change.Migrate)
	if cause, remedies := encodingProblem(*t, change, stored); cause != "" {
		change.refuse("%s", cause).Advise(remedies...)
	} else if !empty {
		change.compareKeys(*t, stored)
		c.compareValues(change, *t, stored)
		if t.Stamp != nil {
			c.compareStamps(change, *t, stored)
			c.compareVariables(change, *t, stored)
		}
	}
	if stored.Unused != nil && t.Role == inventory.Changelog {
		change.note("unused since %s, so it lacks the records processed since", stored.Unused.Format(unusedLayout))
	}
	c.compareWriters(change, *t, stored)
	carryOver(t, stored, empty)
	c.trackDropped(change, t)
}

func (c *comparer) comparePartitions(change *Change) {
	from, to := change.FromPartitions, change.ToPartitions
	if from == 0 || to == 0 || from == to || change.Action == Backfilled {
		return
	}
	change.Action = Rekeyed
	change.note("from %d to %d partitions", from, to)
	c.Restores = append(c.Restores, fmt.Sprintf("%s has %d partitions, but its inputs need %d", change.subject(), from, to))
}

// compareOrphans judges the stored topics that the topology does not use.
func (c *comparer) compareOrphans() {
	used := slices.Clone(c.Changes)
	addsTopic := slices.ContainsFunc(used, func(u Change) bool { return u.Action == StartsEmpty })
	addsStore := slices.ContainsFunc(used, func(u Change) bool { return u.Role == inventory.Changelog && u.Action == StartsEmpty })
	addsDatabase := slices.ContainsFunc(used, func(u Change) bool { return u.Role == inventory.DatabaseLog && u.Action == StartsEmpty })
	for _, name := range c.stored.Names() {
		if slices.ContainsFunc(used, func(u Change) bool {
			return strings.TrimPrefix(u.Topic, c.app) == strings.TrimPrefix(name, c.facts.App)
		}) {
			continue
		}
		t := c.stored.Topics[name]
		change := Change{Role: t.Role, Action: Orphaned}
		change.Name = cmp.Or(t.Store, strings.TrimSuffix(strings.TrimPrefix(name, c.facts.App+"-"), "-"+t.Role))
		c.describeData(&change, name)
		c.statements.addOrphan(&change, c.stored)
		// A topology that adds no store in return may be the very one that has been running.
		abandonedEarlier := t.Unused != nil || t.Unknown.Usage && !addsStore
		switch {
		case c.dropped(&change, ""), c.droppedWithStatement(&change):
			change.Action = Dropped
		case c.facts.Empty[name]:
			change.note("empty")
		case t.Role == inventory.DatabaseLog && addsDatabase && c.language == remedy.Go && t.Unused == nil && !c.facts.Savepoint:
			change.refuse("%s is not in the topology, but its log %s may have records that the database lacks", change.subject(), name).
				Advise(remedy.Rename.With(change.Name).For("if it was renamed"), dropRemedy(change.Name, "").For("to give them up"))
		case t.Role != inventory.Changelog:
			c.compareUnprocessed(&change, t, addsTopic)
		case c.facts.Savepoint:
			change.refuse("the savepoint has rows of %s, which the topology does not have", change.subject()).Advise(
				renameRemedy(change.Name, "new-name"), remedy.DropSaved.With(remedy.DroppedCall.With(change.Name), change.Name).For("to give it up"))
		case abandonedEarlier:
			change.note("already unused")
		default:
			change.refuse("%s is not in the topology, but its changelog %s holds state", change.subject(), name).
				Advise(remedy.Rename.With(change.Name).For("if it was renamed"), dropRemedy(change.Name, "").For("to give it up"))
			c.noteRenames(change.Name, t)
		}
		if t.Unused == nil && t.Role != inventory.DatabaseLog && t.ID != "" {
			c.stopFor(&change, "%s is removed", change.subject())
		}
		c.Changes = append(c.Changes, change)
	}
}

// compareUnprocessed refuses to abandon records that a remaining store or sink has yet to receive. A backfill drains the topic itself.
func (c *comparer) compareUnprocessed(orphan *Change, stored inventory.Topic, addsTopic bool) {
	abandonedEarlier := stored.Unused != nil || (stored.Unknown.Usage && !addsTopic)
	switch unprocessed := c.facts.Unprocessed[orphan.Stored]; {
	case unprocessed && c.facts.Savepoint:
		what := orphan.Role + " " + orphan.Name
		if orphan.statement != nil {
			what = orphan.subject()
		}
		orphan.refuse("the savepoint has records of %s that may be unprocessed, and the job no longer has it", what).
			Advise(drainedSavepointRemedy, remedy.Otherf("add --drop %s", orphan.Name))
	case abandonedEarlier || stored.Role != inventory.Repartition || !c.stored.Outline.FeedsAnyOf(orphan.Stored, c.Next.Outline):
		orphan.note("records that are still unprocessed are skipped")
	case unprocessed && !c.BackfillDrains():
		orphan.refuse("%s is not in the topology, but its topic %s has unprocessed records, which would be lost",
			orphan.subject(), orphan.Stored).
			Advise(drainRemedy, renameRemedy(orphan.Name, "new-name"), dropRemedy(orphan.Name, "").For("to give them up"))
	default:
		orphan.note("must be drained")
	}
}

func (c *comparer) checkRestoreMark() {
	if r := c.stored.Restoring; r != nil {
		c.refuse("the restore of savepoint %s is in progress or was interrupted, so the internal topics are incomplete", r.Savepoint).
			Advise(remedy.Otherf("if it is in progress, wait for it"),
				remedy.Otherf(`if it was interrupted, run "streamrun restore" again with %s`, r.Location))
	}
}

// compareStructure finds changes that the consumer group would reject while the deployed version runs.
func (c *comparer) compareStructure(p *graph.Plan) {
	const otherTasks = "the sub-topologies have other inputs or stores, or another order"
	if c.stored.Inputs == nil { // the deployed version has yet to commit all its offsets
		if was := c.stored.Outline; was != nil && len(c.stops) == 0 && !hasTasksOf(was, p) {
			c.stopFirst(otherTasks)
		}
		return
	}
	inputs, external := inventory.InputsOf(p), func(topic string) bool { return c.nodes[topic] == nil && c.stored.Topics[topic].Role == "" }
	for _, n := range p.Nodes {
		if n.Kind == graph.Source && !n.Matched && !c.stored.Knows(n.Topic) {
			c.stopFirst("topic %s is a new input", n.Topic)
		}
	}
	for _, topic := range c.stored.Inputs {
		if !slices.Contains(inputs, topic) && external(topic) && !slices.ContainsFunc(p.Subs, p.ReadsPattern) {
			c.stopFirst("topic %s is no longer an input", topic)
			if slices.Contains(c.stored.Edits, topic) {
				c.Warnings = append(c.Warnings, fmt.Sprintf("the table of topic %s is no longer editable; delete the topic, or its edits may "+
					"be applied again if the table becomes editable after their offsets have expired", topic))
			}
		}
	}
	if len(c.stops) == 0 && c.stored.Structure != "" && c.stored.Structure != inventory.StructureOf(p) {
		c.stopFirst(otherTasks)
	}
	if len(c.stops) == 0 && c.stored.Aliases != "" && c.stored.Aliases != c.Next.Aliases {
		c.stopFirst("the field aliases are now %s but were %s", c.Next.Aliases, c.stored.Aliases)
	}
}

// hasTasksOf reports whether the sub-topologies of p have the same stores and inputs. The topics of a pattern may come and go.
func hasTasksOf(o *inventory.Outline, p *graph.Plan) bool {
	return slices.EqualFunc(o.Subs, p.Subs, func(was inventory.SubOutline, is *graph.Sub) bool {
		hasMoved := func(n *graph.Node) bool { return !slices.Contains(was.Changelogs, p.ChangelogTopic(n)) }
		return !slices.ContainsFunc(is.Stores, hasMoved) && (p.ReadsPattern(is) || slices.Equal(was.Inputs, inventory.SourceTopics(p, is)))
	})
}
