package state

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// Patience lets what was flushed lie in level 0 of Pebble, run by run. The more runs are merged at a time, the less each row costs:
// where many rows change at random, merging is most of what they cost. But every read looks into each run. So level 0 is merged when
// there are too many runs, or when reads have cost as much as that does. A scheduler asks it one thing at a time.
type patience struct {
	db    *pebble.DB
	reads *atomic.Int64 // filters of one run that were asked, or what took as long
	began int64         // how many it were when there were few runs
}

const (
	fewRuns  = 4 // are not worth being merged: L0CompactionThreshold says so to Pebble
	mostRuns = 32

	readsOfRow  = 1  // a key is looked for
	readsOfScan = 15 // an iterator is made and placed

	mergedForRead = 5 // bytes of level 0 that are merged, with what is in their way, in the time in which a filter is asked
)

// waits reports whether a compaction had better wait.
func (p *patience) waits(c pebble.WaitingCompaction) bool {
	if p == nil || c.Optional {
		return false
	}
	runs, reads := p.db.Metrics().Levels[0], p.reads.Load()
	if runs.Sublevels < fewRuns {
		p.began = reads
		return false
	}
	paid := (reads - p.began) * int64(runs.Sublevels) * mergedForRead
	return runs.Sublevels < mostRuns && paid <= runs.TablesSize
}
