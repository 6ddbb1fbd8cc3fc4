package operator

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// maxReplayTimes limits the times that an ID keeps only for a replay, and thereby the size of its row and the work per record.
const maxReplayTimes = 256

// A replayHistory makes Deduplicate keep the times of an ID until a commit has passed them. Without transactions, a replay would
// otherwise pass an old record of an ID that was accepted again, and drop the newer records of its key.
type replayHistory struct {
	flushed, committed int64           // the operator's watermark at the last flush and commit
	expired            map[string]Seen // by row key: all times of the rows that expired since the last commit
}

func newReplayHistory() *replayHistory {
	return &replayHistory{flushed: math.MinInt64, committed: math.MinInt64}
}

func (h *replayHistory) noteExpired(_ *flow.Context, r *store.Row[Seen], old Entry[Seen]) error {
	if h.expired == nil {
		h.expired = map[string]Seen{}
	}
	h.expired[r.Key()] = append(Seen{old.Time}, old.Value...)
	return nil
}

// needs reports whether a replayed record could match the time at, in a row that already keeps n times.
func (h *replayHistory) needs(at, retention int64, n int) bool {
	return h != nil && n < maxReplayTimes && at > flow.Behind(h.committed, retention)
}

func (h *replayHistory) commit() {
	h.committed = h.flushed
	h.expired = nil
}
