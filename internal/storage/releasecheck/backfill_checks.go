package releasecheck

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/store"
)

// backfillRemedy says how to give a store the rows that it lacks.
func (c *comparer) backfillRemedy(n *graph.Node) remedy.Remedy {
	n = c.plan.ResultOf(n)
	stores := []*graph.Node{n}
	if n.Derived || n.Signature != "" {
		stores = c.plan.BackfillRoots(n, c.usableNodes())
	} else {
		stores = append(stores, c.recomputedInputs(n)...)
	}
	var calls remedy.All
	var since time.Time
	if c.Backfill != nil && !remedy.IsSQL(n.Where) { // the calls of one release must agree
		since = c.Backfill.Since
	}
	for _, store := range stores {
		calls = append(calls, backfillCall(store.Declared(), c.entryOf(store).Revision+1, since))
	}
	return c.offer(remedy.Backfill.With(calls), append(stores, n), since)
}

// usableNodes returns the deployed stores and sinks that keep their definitions, by ID.
func (c *comparer) usableNodes() map[int]bool {
	usable := map[int]bool{}
	for _, n := range c.plan.Nodes {
		_, ok := c.deployed(n)
		usable[n.ID] = ok && (n.IsSink() || !c.entryOf(n).IsRedefined(n))
	}
	return usable
}

func backfillCall(name string, revision int, since time.Time) remedy.Remedy {
	if since.IsZero() {
		return remedy.BackfillCall.With(name, revision)
	}
	return remedy.BackfillSinceCall.With(name, revision, since.UnixMilli(), since.UTC().Format("2006-01-02 15:04:05.999999Z"))
}

// offerBackfill adds a remedy to the refusal of a store whose rows a backfill could replace.
func (c *comparer) offerBackfill(change *Change, stored inventory.Topic) {
	isStore := change.Node != nil && change.Role == inventory.Changelog && stored.Role == inventory.Changelog
	if !isStore || stored.Format > store.Format || c.facts.Savepoint || slices.ContainsFunc(c.plan.Upstream(change.Node), hasPendingWork) {
		return
	}
	change.Refusals[len(change.Refusals)-1].Advise(c.fillRemedy(change))
}

// entryOf returns the stored entry of a store, database sink or repartition sink.
func (c *comparer) entryOf(n *graph.Node) inventory.Topic {
	if n.Kind == graph.RepartitionSink {
		return c.stored.Topics[c.storedName(c.plan.RepartitionTopic(n))]
	}
	return c.stored.Topics[c.storedName(c.plan.ChangelogTopic(n))]
}

// deployed reports whether the deployed release has a store, sink or repartition sink, and the revision of its last backfill.
func (c *comparer) deployed(n *graph.Node) (revision int, ok bool) {
	switch {
	case n.IsSink():
		return c.stored.Outline.Sink(inventory.SinkKey(n))
	case n.Kind == graph.Stateful || n.Kind == graph.RepartitionSink:
		if t := c.entryOf(n); t.Role != "" && t.Unused == nil {
			return t.Revision, true
		}
	}
	return 0, false
}

// pendingBackfills returns the nodes whose declared revision is new, and the value of graph.Selection.Existing.
func (c *comparer) pendingBackfills() (pending []*graph.Node, existing map[int]bool) {
	existing = map[int]bool{}
	for _, n := range c.plan.Nodes {
		revision, ok := c.deployed(n)
		existing[n.ID] = ok
		if n.Backfill.Revision > revision || c.isStale(n) {
			pending = append(pending, n)
		}
	}
	return pending, existing
}

// isStale reports whether n is one of the stale sinks, and the release does not accept that.
func (c *comparer) isStale(n *graph.Node) bool {
	return n.IsSink() && !c.facts.Savepoint && slices.Contains(c.stored.StaleSinks, inventory.SinkKey(n)) &&
		!slices.Contains(c.drops, n.Declared())
}

// selectBackfill sets c.Backfill if a declared backfill has yet to run. None has to for an application that has never run.
func (c *comparer) selectBackfill() {
	hasRun := len(c.stored.Topics) > 0 || c.stored.Outline != nil || c.facts.Stateless || c.facts.Unrecorded
	if !hasRun && !c.facts.Savepoint {
		return
	}
	pending, existing := c.pendingBackfills()
	if len(pending) == 0 {
		return
	}
	outline := c.stored.Outline
	c.Backfill = c.plan.Select(pending, existing, func(n *graph.Node) bool {
		return outline != nil && outline.Timing[inventory.TimingKey(n)] == c.plan.Timing(n)
	})
	c.Backfill.Skipped = c.skippedWindows()
	c.Variants = append(c.Variants, Variant{Plan: c.plan.WithoutBackfills, advice: NoBackfillRemedy})
	for _, n := range pending {
		reason := fmt.Sprintf("has yet to be filled for revision %d", n.Backfill.Revision)
		if c.isStale(n) {
			reason = "keeps the rows of a backfill that a restore or a rollback has undone, and has yet to be corrected"
		}
		c.Backfills = append(c.Backfills, c.SubjectOf(n)+" "+reason)
		c.checkDeclaredSinks(n)
		if first := pending[0].Backfill; !n.Backfill.Since.Equal(first.Since) {
			c.refuseBackfill("the calls at %s and %s have different %s", first.Where, n.Backfill.Where, remedy.SinceTimes.In(c.language)).
				Advise(remedy.Otherf("deploy them one after the other"))
		}
	}
	c.Backfills = slices.Compact(c.Backfills)
}

func (c *comparer) refuseBackfill(format string, args ...any) *remedy.Problem {
	return c.refuse("cannot backfill: "+format, args...)
}

// SubjectOf names an operator in messages. A store or database sink of a SQL file is named by its table or view.
func (c *Comparison) SubjectOf(n *graph.Node) string {
	if s := c.statements.of(n); s != nil && (n.Kind == graph.Stateful || n.Kind == graph.Database) {
		return s.subject()
	}
	switch n.Kind {
	case graph.Stateful:
		return "store " + n.Declared()
	case graph.Database:
		return "database sink " + n.Declared()
	case graph.Sink:
		return "sink " + n.Name
	}
	return fmt.Sprintf("the %s at %s", n.Op, n.Where)
}

// checkBackfill refuses a side run whose results would not fit the state that is kept. It needs the changes of all topics in use.
func (c *comparer) checkBackfill() {
	s := c.Backfill
	switch {
	case s == nil:
		return
	case c.facts.Savepoint:
		c.refuseBackfill("%s, which a restore does not do", c.Backfills[0]).
			Advise(remedy.Otherf(`restore the savepoint with the release that wrote it, then run "streamrun deploy"`))
		return
	case c.stored.Outline == nil:
		c.refuseBackfill("the deployed release has not recorded its sinks").
			Advise(remedy.Otherf("%s, without Backfill calls, and with Create, Read and Write on topic %s",
				inventory.AdoptRemedy, inventory.TopicOf(c.app)))
		return
	}
	for _, n := range s.Nodes(s.Runs) {
		c.checkReplayable(n)
		if n.Kind == graph.Stateful || n.Kind == graph.RepartitionSink {
			c.checkContinuity(c.changeOf(n))
		}
		if n.Kind == graph.Stateful && s.Filled[n.ID] {
			c.checkSuccession(n)
		}
		if n.Kind == graph.Stateful && s.Existing[n.ID] {
			c.checkHeldUpdates(n)
		}
		if s.Corrects(n) {
			c.checkOtherWriters(n)
		}
		if n.IsView() && s.Filled[n.ID] || s.Corrects(n) || s.ReplacesRows(n) {
			c.checkViewInputs(n, n)
		}
	}
	c.checkStaleRows()
	c.checkKeptFrontiers()
	c.checkLostHistory()
	c.describeBackfill()
}

// hasPendingWork reports whether checkReplayable refuses an operator whatever the options are.
func hasPendingWork(n *graph.Node) bool {
	return n.Properties().Calls == graph.DurableCalls || n.DependsOnPastClock()
}

const separately = "deploy that change in a release of its own first"

// checkContinuity refuses a second change to deployed state that the side run must read, or must meet at the cut.
func (c *comparer) checkContinuity(change *Change) {
	switch s, n := c.Backfill, change.Node; {
	case !s.Existing[n.ID]:
	case c.movesToNewTasks(n) && !n.ResumesFromWatermark(): // nothing of its old tasks is needed
	case c.movesToNewTasks(n) && (s.Retimed[n.ID] || change.FromPartitions != change.ToPartitions):
		c.refuseBackfill("%s moves to other tasks in this release, which cannot tell what results it has emitted, so results could be "+
			"lost or repeated", change.subject()).
			Advise(remedy.Otherf("give it another name and a new sink"))
	case change.FromPartitions != change.ToPartitions && min(change.FromPartitions, change.ToPartitions) > 0:
		c.refuseBackfill("%s also changes its partition count", change.subject()).Advise(remedy.Otherf(separately))
	case s.Copied[n.ID] && len(change.Migrate) > 0:
		c.refuseBackfill("%s is an input of the backfill, and is also migrated (converted with Migrate); one deployment cannot do both",
			change.subject()).Advise(remedy.Otherf(separately))
	case s.Retimed[n.ID] && n.FiresResults() && c.statements.isSerial(n): // a view that connects tables cannot be deployed in two steps
		c.refuseBackfill("%s must be computed again, but its watermark now follows other tables or delays, so it would lose or repeat "+
			"results", change.subject()).Advise(remedy.Otherf("give it another name and an empty topic, and pass the old name to CALL " +
			"dropped, or deploy a new delay in a release of its own first"))
	case s.Retimed[n.ID] && n.FiresResults():
		c.refuseBackfill("%s has another grace period, or its watermark follows other inputs, bounds or delays, so its sinks would lose or "+
			"repeat results", change.subject()).Advise(remedy.Otherf("%s (a new version of Weir can be such a change)", separately))
	}
}

// checkKeptFrontiers refuses to rescale a store outside the side run that shares its tasks. Their offsets are merged by partition number.
func (c *comparer) checkKeptFrontiers() {
	runs := func(n *graph.Node) bool { return c.Backfill.Runs[n.ID] }
	for _, change := range c.Changes {
		n := change.Node
		if n == nil || n.Kind != graph.Stateful || runs(n) || !n.ResumesFromWatermark() {
			continue
		}
		isRescaled := change.FromPartitions != change.ToPartitions && min(change.FromPartitions, change.ToPartitions) > 0
		if isRescaled && slices.ContainsFunc(c.plan.SubOf(n).Sources, runs) {
			c.refuseBackfill("%s also changes its partition count", change.subject()).Advise(remedy.Otherf(separately))
		}
	}
}

// movesToNewTasks reports whether n is a filled store whose tasks read only new repartition topics.
func (c *comparer) movesToNewTasks(n *graph.Node) bool {
	isDeployed := func(in *graph.Node) bool { return in.Twin == nil || c.Backfill.Existing[in.Twin.ID] }
	return c.Backfill.Filled[n.ID] && !slices.ContainsFunc(c.plan.SubOf(n).Sources, isDeployed)
}

// checkSuccession refuses to let other windows continue an existing sink. At the cut, they have not closed over the same records as the
// deployed ones.
func (c *comparer) checkSuccession(store *graph.Node) {
	if sinks := c.sinksOfOtherWindows(c.Backfill, store); len(sinks) > 0 {
		p := c.refuseBackfill("%s takes the place of other windows of the deployed release, which have not closed over the same records, "+
			"so %s would miss some records or get them twice",
			c.SubjectOf(store), c.SubjectOf(sinks[0]))
		p.Subject = store.Declared()
		p.Advise(remedy.NewSink.With("its results to a new sink"))
	}
}

// sinksOfOtherWindows cannot tell which store a new one replaces, so any windowed store that is dropped counts.
func (c *comparer) sinksOfOtherWindows(s *graph.Selection, store *graph.Node) []*graph.Node {
	differs := c.entryOf(store).Window != store.Store.Window
	if !s.Existing[store.ID] {
		differs = store.Store.Window != "" && slices.ContainsFunc(c.Changes, func(change Change) bool {
			stored := c.stored.Topics[change.Stored]
			return change.Topic == "" && stored.Window != "" && stored.Unused == nil
		})
	}
	if !differs {
		return nil
	}
	return s.Unfilled(store)
}

// checkHeldUpdates refuses to let a receiver change between two copies of a store that delays the updates of a table, as Every does. The
// copies have seen different updates, so one may still hold the last update of a row when the other has sent it.
func (c *comparer) checkHeldUpdates(store *graph.Node) {
	const problem = "%s delays the updates of a table, and a backfill would not hold back the same ones"
	switch unfilled := c.Backfill.Unfilled(store); {
	case len(inventory.StampOf(store).Timers) == 0 || !c.plan.FoldsUpdates(store) || len(unfilled) == 0:
	case len(unfilled) == 1 && unfilled[0] == store:
		c.refuseBackfill(problem, c.SubjectOf(store)).Advise(c.backfillRemedy(store).For("to fill it too"))
	default:
		c.refuseBackfill(problem, c.SubjectOf(store)).
			Advise(remedy.Otherf("leave it to its present receivers without a backfill, and give new ones such an operator of their own"))
	}
}

// checkViewInputs refuses to derive a view from recomputed rows. It would later retract the application's rows, which may differ.
func (c *comparer) checkViewInputs(view, of *graph.Node) {
	for _, in := range of.InputStores() {
		switch s := c.Backfill; {
		case !s.Filled[in.ID] && !s.Copied[in.ID] && c.statements.of(in) != nil:
			c.recomputed = append(c.recomputed, c.statements.of(in))
		case !s.Filled[in.ID] && in.OpenTable == nil && view.Derived:
			c.refuseBackfill("%s must match what %s has emitted, which the backfill has to compute again",
				c.SubjectOf(view), c.SubjectOf(in)).Advise(c.backfillRemedy(in).For("to fill both"))
		case !s.Filled[in.ID] && !s.Copied[in.ID]:
			c.refuseBackfill("%s must match the rows of %s, so it cannot be backfilled alone: a backfill computes a table again if that "+
				"is windowed, looked up or read by Changes, and the result can differ from the stored rows",
				c.SubjectOf(view), c.SubjectOf(in)).Advise(c.backfillRemedy(in).For("to fill both"))
		case in.ForwardsChanges():
			c.checkViewInputs(view, in)
		}
	}
}

// describeBackfill says what else the side run does, and what it leaves out.
func (c *comparer) describeBackfill() {
	s := c.Backfill
	var functions, sinks, corrected, stale []string
	for _, n := range s.Nodes(s.Runs) {
		switch {
		case s.ReplacesRows(n): // see compareTableSinks
		case s.Corrects(n):
			corrected = append(corrected, n.Declared())
		case n.IsSink():
			sinks = append(sinks, n.Declared())
		case s.Copied[n.ID]:
			c.changeOf(n).note("read by the backfill")
		case n.Kind == graph.Stateful && !s.Filled[n.ID]:
			c.changeOf(n).note("computed again for the backfill")
			fallthrough
		case n.Kind == graph.Stateless || n.Kind == graph.Stateful:
			functions = append(functions, n.Where)
		}
		if n.Properties().Input == graph.TopicPattern && n.Kind == graph.Stateless {
			c.Warnings = append(c.Warnings, fmt.Sprintf("the backfill lacks the records of any deleted topic that has matched %q", n.Name))
		}
		if n.LookupTable != nil && slices.ContainsFunc(c.plan.Upstream(n), isOutOfOrder) {
			c.Warnings = append(c.Warnings, c.SubjectOf(n)+" has an input behind Updates or a repartition topic without order, so old "+
				"records may not see the rows of their time; JoinAsOf is exact")
		}
		if s.Filled[n.ID] && n.Kind == graph.Stateful {
			for _, to := range s.Unfilled(n) {
				stale = append(stale, c.statements.nameOf(to))
			}
		}
	}
	correction := "these existing sinks are corrected: "
	if s.Options.CorrectSinks {
		correction = "these existing sinks are corrected, and lose all keys of other writers: "
	}
	for heading, names := range map[string][]string{
		"these new sinks receive all past results: ": sinks,
		correction: corrected,
		"old records look up the current rows of these tables: ":                          s.Options.CurrentRows,
		"these existing sinks and stores receive no corrections for the past: ":           stale,
		"the functions at these lines run again for old records, with any side effects: ": functions,
	} {
		if len(names) > 0 {
			c.Warnings = append(c.Warnings, heading+strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", "))
		}
	}
	slices.Sort(c.Warnings)
}

// isOutOfOrder reports whether the records of a node can reach a task later than their event time says.
func isOutOfOrder(n *graph.Node) bool {
	return n.Kind == graph.RepartitionSource && !n.Ordered || n.FromUpdates
}
