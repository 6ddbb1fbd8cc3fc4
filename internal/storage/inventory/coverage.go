package inventory

import (
	"cmp"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// Coverage says which part of its input a history (see graph.Node.IsHistory) has received. Both times are in ms, and eventtime.None for
// a store that has received all. They differ if the partitions of its sources were not equally far when it began, or if it has a gap.
type Coverage struct {
	Start  int64 `json:"start"`  // it lacks no record from this time on, and skips the windows that begin earlier
	Oldest int64 `json:"oldest"` // it includes no earlier record, except for late ones
}

// AssumedCoverage returns the entry's coverage. An unknown one counts as complete, so that a backfill cannot shorten it without consent.
func (t Topic) AssumedCoverage() Coverage {
	return *cmp.Or(t.Coverage, &Coverage{eventtime.None, eventtime.None})
}

// Starts returns Coverage.Start by the name of the store, for those that lack earlier input. inv may be nil.
func (inv *Inventory) Starts() (starts map[string]int64) {
	for _, t := range inv.Clone().Topics {
		if start := t.AssumedCoverage().Start; start != eventtime.None {
			put(&starts, t.Store, start)
		}
	}
	return starts
}

// LimitStarts lowers the starts to a watermark at which a restore resumes. A wrong timestamp may have put them far into the future.
func (inv *Inventory) LimitStarts(ms int64) {
	for name, t := range inv.Topics {
		if t.Coverage != nil {
			t.Coverage = &Coverage{min(t.Coverage.Start, ms), min(t.Coverage.Oldest, ms)}
			inv.Topics[name] = t
		}
	}
}

// ReplaceSource records that a topic holds only the records which follow a restore.
func (inv *Inventory) ReplaceSource(topic string) {
	for _, t := range inv.Topics {
		if t.Sources[topic] {
			t.Sources[topic] = false
		}
	}
}

// Revisions returns the revision of the last backfill by the name of the store, for those that have had one. inv may be nil.
func (inv *Inventory) Revisions() (revisions map[string]int) {
	for _, t := range inv.Clone().Topics {
		if t.Revision > 0 {
			put(&revisions, t.Store, t.Revision)
		}
	}
	return revisions
}
