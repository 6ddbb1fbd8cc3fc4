package releasecheck

import (
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// sourceStarts returns the earliest and the latest time from which a side run reads the sources of a store.
func sourceStarts(s *graph.Selection, store *graph.Node) (earliest, latest int64) {
	var starts []int64
	for _, source := range s.Sources(store) {
		starts = append(starts, millis(s.StartOf(source)))
	}
	if len(starts) == 0 {
		return eventtime.None, eventtime.None
	}
	return slices.Min(starts), slices.Max(starts)
}

// lostHistory returns the time before which a side run would lack records that a deployed store includes, and whether that changes
// results without the user's consent.
func (c *comparer) lostHistory(s *graph.Selection, n *graph.Node) (before int64, lost bool) {
	if !n.IsHistory() || !s.Existing[n.ID] || s.Copied[n.ID] {
		return 0, false
	}
	store, start := c.changeOf(n), s.InputStart(n)
	stored := c.storedEntry(store).AssumedCoverage()
	if _, before = sourceStarts(s, n); start > stored.Start { // a window is skipped even if its source is read whole
		before = max(before, millis(s.Since))
	}
	switch {
	case before <= stored.Oldest, c.facts.Empty[store.Stored]:
		return before, false
	case !s.Filled[n.ID]: // it keeps its rows, but new receivers would get results that contradict them
		return before, !n.PassesRecords() && !n.ClosesRows()
	}
	return before, before > millis(n.DroppedBefore) && !c.hasClosed(store, n.PartialUntil(max(before, start)))
}

// hasClosed reports whether every task of a store has closed the windows that end by a time. A session may have begun at any time.
func (c *comparer) hasClosed(store *Change, end int64) bool {
	n, ends := store.Node, c.facts.Ends[store.Topic]
	if !n.ClosesRows() || n.Rows.Keys == graph.SessionKeys || len(ends) == 0 {
		return false
	}
	open := slices.Clone(ends) // 0 for a partition without open windows
	isPast := func(f checkpoint.Frontier) bool { return f.Store == flow.StoreHash(n.Name) && f.Closed >= end }
	for _, o := range c.facts.Offsets {
		if int(o.Partition) < len(open) && slices.ContainsFunc(o.Meta.Frontiers, isPast) {
			open[o.Partition] = 0
		}
	}
	return slices.Max(open) == 0
}

// historyLoss names the stores whose history a side run would discard, and the declarations that allow it. stores may be empty.
func (c *comparer) historyLoss(s *graph.Selection) (stores string, consent remedy.Remedy) {
	var subjects []string
	var calls, fills remedy.All
	for _, n := range s.Nodes(s.Runs) {
		before, lost := c.lostHistory(s, n)
		if !lost {
			continue
		}
		subjects = appendOnce(subjects, c.SubjectOf(n))
		calls = append(calls, remedy.DroppedBeforeCall.With(n.Declared(), before))
		if !s.Filled[n.ID] {
			fills = append(fills, backfillCall(n.Declared(), c.entryOf(n).Revision+1, s.Since))
		}
	}
	return strings.Join(subjects, " and "), remedy.DropHistory.With(append(calls, fills...))
}

// checkLostHistory refuses a backfill that begins later than a deployed store on its way, or lacks one of its sources.
func (c *comparer) checkLostHistory() {
	if stores, consent := c.historyLoss(c.Backfill); stores != "" {
		c.refuseBackfill("it begins after records that are part of %s, so results would lose them: the backfill replaces that state "+
			"without reading those older records", stores).
			Advise(NoBackfillRemedy, remedy.BeginEarlier.With(), consent.For("to give them up"))
	}
	for _, n := range c.Backfill.Nodes(c.Backfill.Filled) {
		if n.IsHistory() && c.Backfill.Existing[n.ID] {
			c.checkFormerSources(c.changeOf(n))
		}
	}
}

// NoBackfillRemedy is the alternative to a backfill that cannot run.
var NoBackfillRemedy = remedy.RemoveBackfill.With()

const giveUpHistory = "to give up the earlier records that are part of "

// SinceRemedy says how to make the backfill begin at t, and what that gives up.
func (c *Comparison) SinceRemedy(t time.Time) remedy.Remedy {
	since := remedy.Since.With(t.UnixMilli(), formatTime(t.UnixMilli()))
	if stores, consent := c.historyLossOf(c.Backfill.WithSince(t)); stores != "" {
		return remedy.Sequence.With(since, consent).For(giveUpHistory + stores)
	}
	return since
}

// HistoryRemedy says how to give up the records before the start of the backfill. It is empty if no store would lose any.
func (c *Comparison) HistoryRemedy() []remedy.Remedy {
	if stores, consent := c.historyLossOf(c.Backfill); stores != "" {
		return []remedy.Remedy{consent.For(giveUpHistory + stores)}
	}
	return nil
}

// skippedWindows returns the value of graph.Selection.Skipped.
func (c *comparer) skippedWindows() (skipped map[int]int64) {
	skipped = map[int]int64{}
	for _, n := range c.Backfill.Nodes(c.Backfill.Existing) {
		if start := c.entryOf(n).AssumedCoverage().Start; start != eventtime.None {
			if closed, ok := n.LastPartialClose(start); ok {
				skipped[n.ID] = closed - n.Grace
			}
		}
	}
	return skipped
}
