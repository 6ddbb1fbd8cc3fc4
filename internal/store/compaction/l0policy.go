package compaction

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// An L0Policy delays L0 compactions, trading read amplification for lower write amplification, which dominates under
// random updates. It allows a compaction at MaxSublevels, or earlier once the estimated cost of reads exceeds the cost
// of compacting. The Scheduler serializes calls to it.
type L0Policy struct {
	db       *pebble.DB
	reads    *atomic.Int64 // accumulated read cost, in Bloom filter probes per sublevel
	baseline int64         // value of reads when L0 was last below MinSublevels
}

// Parameters of the L0Policy cost model.
const (
	MinSublevels = 4 // fewer are not worth compacting; determines Pebble's L0CompactionThreshold
	MaxSublevels = 32

	GetCost  = 1  // read cost of a point lookup
	ScanCost = 15 // read cost of creating and positioning an iterator

	bytesPerProbe = 5 // L0 bytes compacted, including overlapping data, in the time of one filter probe
)

// NewL0Policy returns a policy for db. The caller adds GetCost or ScanCost to reads for every read.
func NewL0Policy(db *pebble.DB, reads *atomic.Int64) *L0Policy {
	return &L0Policy{db: db, reads: reads}
}

// shouldDelay reports whether compaction c should be postponed.
func (p *L0Policy) shouldDelay(c pebble.WaitingCompaction) bool {
	if p == nil || c.Optional {
		return false
	}
	l0, reads := p.db.Metrics().Levels[0], p.reads.Load()
	if l0.Sublevels < MinSublevels {
		p.baseline = reads
		return false
	}
	readCost := (reads - p.baseline) * int64(l0.Sublevels) * bytesPerProbe
	return l0.Sublevels < MaxSublevels && readCost <= l0.TablesSize
}
