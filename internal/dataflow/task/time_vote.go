package task

import (
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A timeVote decides whether a jump in the times of a partition is wrong. Each following record is against it if it falls into the gap,
// and otherwise for it.
//
// A majority alone proves little: after a silence, a busy producer whose clock is behind fills the gap too, and so does an import. So the
// partition must also resume where it was before the jump. In doubt, the jump is believed.
//
// The gap ends one watermark bound before the jump. The job has declared such delays to be normal, so they are no evidence.
type timeVote struct {
	majority
	from, until int64 // the gap
	resumesBy   int64 // the latest time of the first record in it
	confirmedAt int64 // a record of this time shows that the partition has moved on

	score     int
	resumesAt int64 // None until a record is in the gap
}

// A majority is by how much the records against a jump must lead, if each record for it has a weight.
type majority struct{ lead, weight int }

var (
	plainMajority = majority{lead: 4, weight: 1}
	// clearMajority applies if no earlier record tells where the partition was.
	clearMajority = majority{lead: 8, weight: 3}
)

const (
	// maxWrongBatch is the number of consecutive records after which their time is believed.
	maxWrongBatch = 64
	// firstGap is the gap, in ms, before the first record of a partition.
	firstGap = 3_600_000
)

// newTimeVote begins the vote on a jump from the time before, which may be None, to ms.
func newTimeVote(before, ms, bound int64) timeVote {
	v := timeVote{majority: plainMajority, until: flow.Shift(flow.Shift(ms, -maxClockSkew), -bound), score: -1, resumesAt: eventtime.None}
	if before == eventtime.None {
		v.majority = clearMajority
		v.from, v.resumesBy, v.confirmedAt = flow.Shift(ms, -firstGap), v.until, flow.Shift(ms, firstGap)
		return v
	}
	jump := max(ms-before, 0)
	v.from, v.resumesBy, v.confirmedAt = flow.Shift(before, -maxClockSkew), flow.Shift(before, max(jump/4, maxClockSkew)), flow.Shift(ms, jump)
	return v
}

func (v *timeVote) isInGap(at int64) bool { return v.from <= at && at < v.until }

// add counts the next record.
func (v *timeVote) add(at int64) verdict {
	if !v.isInGap(at) {
		v.score -= v.weight
	} else if v.score++; v.resumesAt == eventtime.None {
		v.resumesAt = at
	}
	switch {
	case v.resumesAt > v.resumesBy, v.score <= -maxWrongBatch, v.resumesAt == eventtime.None && at >= v.confirmedAt:
		return believed
	case v.score >= v.lead:
		return wrong
	}
	return undecided
}
