package releasecheck

import (
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A Loss says what a source topic has lost before a release adds it.
type Loss uint8

// The losses. The last two concern a source that returns to the offsets of an earlier release.
const (
	NoLoss         Loss = iota
	LostStart           // it has no offsets, and its first records were deleted
	LostUnread          // records at its offsets were deleted, so its tasks would not start
	LostTombstones      // compaction has removed unread records that are old enough to have been tombstones
)

// compareReturningSources refuses to continue a source that has lost records while no release read it.
func (c *comparer) compareReturningSources() {
	for _, source := range c.plan.Nodes {
		loss := c.facts.Losses[source.Topic]
		isReadAgain := c.Backfill != nil && c.Backfill.Runs[source.ID] && len(c.Backfill.Unfilled(source)) == 0
		isRecorded := c.stored.Outline.Reads(source.Topic) // the facts are older than that, and its new stores no longer look new
		if source.Kind != graph.Source || (loss != LostUnread && loss != LostTombstones) || isReadAgain || isRecorded {
			continue
		}
		stale := slices.DeleteFunc(c.plan.TombstoneReaders(source), func(n *graph.Node) bool {
			return n.Kind != graph.Stateful || c.changeOf(n).Action == Backfilled || c.isNew(c.changeOf(n)) && !n.IsTopicTable()
		})
		switch {
		case len(stale) > 0:
			if store := c.changeOf(stale[0]); len(store.Refusals) == 0 {
				store.lacksDeletedRecords = true
				store.refuseIncomplete("%s would miss changes that topic %s has lost since the application last read it",
					store.subject(), source.Topic).Advise(c.fillRemedy(store))
			}
		case loss == LostUnread:
			c.refuse("topic %s has deleted records since the application last read it", source.Topic).Advise(remedy.Otherf(
				`to skip them, run "streamrun savepoint take" with the previous version, then "streamrun restore --accept-gap" with this one`))
		}
	}
}
