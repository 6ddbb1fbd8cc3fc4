package releasecheck

import (
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// compareHistories records the coverage of each history, and refuses one that returns with a gap. It follows compareViews.
func (c *comparer) compareHistories() {
	for i := range c.Changes {
		change := &c.Changes[i]
		if !change.Node.IsHistory() {
			continue
		}
		next := c.Next.Topics[change.Topic]
		next.Coverage, next.Sources = c.coverageOf(change), c.sourcesOf(change)
		c.Next.Topics[change.Topic], change.Start = next, describeCoverage(next.Coverage)
		c.compareNewSources(change)
		c.compareExpiredSources(change)
		if c.hasGap(change) && !c.mayBeAbsent(change.Node) && c.holdsData(change, change) && !c.dropped(change, "") {
			change.refuseIncomplete("%s was dropped earlier and is back in this release, but its old rows lack the records "+
				"processed since %s", change.subject(),
				c.storedEntry(change).Unused.Format(unusedLayout)).Advise(
				remedy.NewName.With().For("to start with empty state").Also(c.restartViews(change.Node)...),
				remedy.SetDropState.With(change.Name).For("to continue with the old rows"))
			c.offerBackfill(change, c.storedEntry(change))
		}
	}
}

func describeCoverage(v *inventory.Coverage) string {
	switch {
	case v == nil:
		return "unknown"
	case max(v.Start, v.Oldest) == eventtime.None:
		return "first record"
	}
	return formatTime(max(v.Start, v.Oldest))
}

func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }

// millis converts the start of a source, which is zero for its first record.
func millis(t time.Time) int64 {
	if t.IsZero() {
		return eventtime.None
	}
	return t.UnixMilli()
}

// hasGap reports whether a store returns after a release that has read its input without it.
func (c *comparer) hasGap(store *Change) bool {
	return store.Action != Backfilled && !c.isNew(store) &&
		slices.ContainsFunc(c.plan.RecordSources(store.Node), func(source *graph.Node) bool { return c.hasMissed(store, source.Topic) })
}

// mayBeAbsent reports whether n is an optional store upstream of a deployed table, which stays correct if the store has a gap.
func (c *comparer) mayBeAbsent(n *graph.Node) bool {
	return n.IsOptional() && slices.ContainsFunc(c.plan.SubOf(n).Stores, func(table *graph.Node) bool {
		_, isDeployed := c.deployed(table)
		return isDeployed && slices.Contains(table.Parents, n)
	})
}

// hasMissed reports whether the application has read a topic without a store. Offsets outlive both the releases that have committed
// them and their stores, and a source is not read again for a new consumer.
func (c *comparer) hasMissed(store *Change, topic string) bool {
	if c.isNew(store) {
		return c.hasRead(topic)
	}
	stored := c.storedEntry(store)
	return stored.Unused != nil && slices.Contains(slices.Concat(c.stored.Inputs, stored.Missed), topic)
}

// hasRead ignores offsets that an operator has set to say where the application begins. An input without records counts, because the
// deployed release may still read some. That does not apply to a savepoint.
func (c *comparer) hasRead(topic string) bool {
	isInput := slices.Contains(c.stored.Inputs, topic)
	return isInput && !c.facts.Savepoint || slices.ContainsFunc(c.facts.Positions, func(o checkpoint.Offset) bool {
		return o.Topic == topic && o.Offset > 0 && (isInput || hasMeta(o))
	})
}

// coverageOf returns the coverage that a history has once the topology runs, or nil if that is unknown.
func (c *comparer) coverageOf(store *Change) *inventory.Coverage {
	n, stored := store.Node, c.storedEntry(store)
	switch {
	case store.Action == Backfilled:
		oldest, _ := sourceStarts(c.Backfill, n)
		return &inventory.Coverage{Start: c.Backfill.InputStart(n), Oldest: oldest}
	case c.isNew(store):
		return &inventory.Coverage{Start: c.plan.InputStart(n, c.begins), Oldest: c.position(n).Oldest}
	case c.hasGap(store):
		return &inventory.Coverage{Start: c.plan.InputStart(n, c.begins), Oldest: stored.AssumedCoverage().Oldest}
	}
	return stored.Coverage
}

// begins returns the event time from which a store receives all records of its sources.
func (c *comparer) begins(n *graph.Node) int64 {
	store := c.changeOf(n)
	switch start := c.storedEntry(store).AssumedCoverage().Start; {
	case store.Action == Backfilled:
		return c.Backfill.InputStart(n)
	case c.isNew(store) || c.hasGap(store):
		return max(start, c.position(n).Start) // instances that have read different offsets must agree in the end
	default:
		return start
	}
}

// position returns the coverage of a store that begins at the committed offsets. A watermark would not do for its start: the fastest
// partition has passed it, and each has read records up to its bound ahead.
func (c *comparer) position(store *graph.Node) inventory.Coverage {
	at := inventory.Coverage{Start: eventtime.None, Oldest: math.MaxInt64}
	for _, source := range c.plan.RecordSources(store) {
		isRead := false
		for _, o := range c.facts.Positions {
			if o.Topic == source.Topic && o.Offset > 0 && o.Meta.Partition != eventtime.None {
				at.Start = max(at.Start, flow.Shift(o.Meta.Partition, c.stored.Outline.BoundOf(source)+1))
				at.Oldest, isRead = min(at.Oldest, o.Meta.Partition), true
			}
		}
		if !isRead {
			at.Oldest = min(at.Oldest, millis(source.Reader.From))
		}
	}
	return at
}

// compareExpiredSources refuses new windows on a new source whose start is gone. It cannot skip the partial ones by itself, because nothing
// says which event times the deleted records had.
func (c *comparer) compareExpiredSources(store *Change) {
	n := store.Node
	if !n.ClosesRows() || store.Action == Backfilled || len(store.Refusals) > 0 || !c.isNew(store) {
		return
	}
	for _, source := range c.plan.RecordSources(n) {
		if c.facts.Losses[source.Topic] != LostStart || !source.Reader.From.IsZero() || slices.Contains(n.FromNow, source.Topic) {
			continue
		}
		skip := c.backfillRemedy(n).For("to skip them")
		remedies := []remedy.Remedy{skip, fromNowRemedy(store, source.Topic)}
		if remedy.IsSQL(n.Where) {
			remedies = []remedy.Remedy{skip.Also(remedy.Otherf("add the start time that it prints"))}
		}
		store.lacksDeletedRecords = true
		store.refuseIncomplete("%s reads the new source %s, which has deleted old records, so its first windows may be partial",
			store.subject(), source.Topic).Advise(remedies...)
	}
}

// compareNewSources refuses to give open windows the rest of a topic that the application has been reading without them.
func (c *comparer) compareNewSources(store *Change) {
	n, included := store.Node, c.storedEntry(store).Sources
	if !n.ClosesRows() || included == nil || store.Action == Backfilled || len(store.Refusals) > 0 || c.isNew(store) {
		return
	}
	for _, source := range c.plan.RecordSources(n) {
		if _, had := included[source.Topic]; !had && !source.Matched && c.hasRead(source.Topic) && !slices.Contains(n.FromNow, source.Topic) {
			store.refuseIncomplete("%s gains topic %s as an input, but its open windows would lack the records already read from it",
				store.subject(), source.Topic).Advise(emptyRemedy, fromNowRemedy(store, source.Topic))
		}
	}
}
