package task

import (
	"sort"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A timeCheck keeps an event time that is too high from moving the watermark and the other records of its source partition.
//
// A partition is never reordered, so a record that waits for its time makes all behind it wait, and they would look up rows from their
// future. If it moved the watermark, they would be late. The check finds such a record, orders it by the time at which it was written, and
// keeps it from the watermark. Its event time stays as it is.
//
// No clock can decide that alone. Kafka timestamps may be constant, and all times of a topic may be simulated. So the evidence is that the
// partition goes on at an earlier time, which is also the only case in which the record does harm:
//
//   - A record is ahead of its own Kafka timestamp. It takes that timestamp if the next record that is not ahead of its own was written
//     at another time, and before the first one's event time. See compareWithWitness.
//   - A record agrees with its Kafka timestamp, but jumps ahead of the partition. Either it is wrong, or those behind it are late.
//     The next Kafka timestamps decide. See timeVote.
//
// Both depend only on the log, so a backlog has the same order in every run. A live record may have nothing behind it yet. If it is ahead
// of the wall clock, one following record that is not is enough. If there is none and the record could make others late, it waits; see
// needsEvidence. Otherwise it is believed, unless its partition has had a wrong time before.
type timeCheck struct {
	in *sourceInput

	// A wrong time is kept from the watermark only if it is ahead by more than tolerance ms; see graph.Plan.Tolerance. Below that it makes
	// no punctual record late, and believing it keeps the watermark the same in a live run and a replay. It is Infinite if the verdicts do
	// not apply to the watermark.
	tolerance int64

	witness      witnessSearch
	hasHadWrong  bool
	hasWarned    bool
	decidedAt    int64 // offset of the record for which decided is final, or -1
	decided      int64
	aheadBy      int64 // by how much that record's time is too high, or 0
	openVoteAt   int64 // offset of the last record whose vote has reached the end of the log, or -1
	unseenVoters int64 // that end
	lateVoters   int   // see contradictsVote
}

const (
	// maxClockSkew is the difference, in ms, up to which two clocks agree.
	maxClockSkew = 1000

	// Beyond this size of the voters, a time is believed. It does not depend on the memory limit, which must not change a result.
	maxEvidenceBytes = 256 << 10
)

// A verdict is what the records behind a record say about its time.
type verdict uint8

const (
	believed verdict = iota
	wrong
	undecided // the queue has ended
)

// place returns the time by which to order the first queued record, whose event time is ms. If that is not final, a record that has yet to
// be queued may lower it.
func (c *timeCheck) place(ms int64) (at int64, isFinal bool) {
	in := c.in
	r := in.peek()
	if c.decidedAt == r.Offset {
		return c.decided, true
	}
	written, earliest := r.Timestamp.UnixMilli(), flow.Shift(ms, -c.margin())
	v, hasWitness := believed, false
	switch {
	case ms <= eventtime.None+1 || in.untimedTombstones && r.Value == nil:
		return ms, true
	case written < earliest:
		v = c.compareWithWitness(written, earliest)
		hasWitness = v == wrong
	case c.isAheadOfClock(ms) || c.reached() < earliest:
		written, v = c.vote(ms)
	}
	isGuess := v == undecided && in.order.isTracked && c.isAheadOfClock(ms) && in.Unfetched() == 0 && c.mayGuess(ms)
	if isGuess {
		written, v = min(written, in.order.clock), wrong
	}
	switch c.aheadBy = 0; v {
	case undecided:
		return ms, false
	case wrong:
		if c.hasHadWrong = true; !isGuess { // a guess applies to every record of a fast clock, so it would stop the watermark for good
			c.aheadBy = flow.Shift(ms, -written)
		}
		if next := c.nextTime(); (hasWitness || isGuess) && next != eventtime.None {
			written = min(written, next) // that record may have taken longer to reach Kafka, and must keep its place too
		}
		c.warn(r.Offset, ms, written)
		ms = written
	}
	c.decidedAt, c.decided = r.Offset, ms
	return ms, true
}

// mayGuess reports whether to take the time ms for wrong without the usual evidence. A future record does not wait for that.
func (c *timeCheck) mayGuess(ms int64) bool {
	next := c.nextTime()
	return c.hasHadWrong && !c.needsEvidence(ms) || ms > c.in.order.horizon && next != eventtime.None && !c.isAheadOfClock(next)
}

// needsEvidence reports whether a live record with the time ms would make punctual records late if it were believed now. Without a
// verdict, it waits until the clock has ended that, which takes at most eventtime.MaxAheadOfClock. Keeping it from the watermark
// instead would make the watermark depend on the clock, even if all producers agree.
func (c *timeCheck) needsEvidence(ms int64) bool {
	in, o := c.in, c.in.order
	if !c.guardsWatermark() || o.cfg.Wait == 0 || o.ctx.Bounded || ms > o.horizon || in.strategy.MaxAheadMs() > 0 {
		return false
	}
	return flow.Shift(ms, -max(maxClockSkew, c.tolerance)) > max(o.clock, in.highestEventTime())
}

// nextTime returns the event time of the second queued record, or None.
func (c *timeCheck) nextTime() int64 {
	if c.in.Queued() < 2 {
		return eventtime.None
	}
	return c.in.timeOf(c.in.queue[c.in.first+1])
}

// margin returns by how much a time may be ahead without suspicion.
func (c *timeCheck) margin() int64 {
	if c.in.order.isTracked {
		return maxClockSkew
	}
	return max(maxClockSkew, c.tolerance)
}

// guardsWatermark reports whether the verdicts apply to the watermark.
func (c *timeCheck) guardsWatermark() bool { return c.tolerance != eventtime.Infinite }

// hasRejected reports whether place has found that the record at an offset must not move the watermark.
func (c *timeCheck) hasRejected(offset int64) bool {
	return c.aheadBy > c.tolerance && c.decidedAt == offset
}

// reached returns the time up to which the partition has come. It must be committed, so that a restart changes no verdict.
func (c *timeCheck) reached() int64 {
	if c.in.order.isTracked {
		return c.in.orderTime
	}
	return c.in.highestEventTime()
}

func (c *timeCheck) warn(offset, ms, orderedAt int64) {
	if c.hasWarned {
		return
	}
	c.hasWarned = true
	c.in.order.ctx.Env.Log.Warn("a record's time is ahead of its partition's other records and looks wrong, "+
		"so it does not delay those; it keeps its event time, and further such records are not logged",
		"topic", c.in.Topic, "partition", c.in.Partition, "offset", offset, "event_time", formatTime(ms),
		"ordered_at", formatTime(orderedAt), "hint", "check the clocks of the topic's producers")
}

func (c *timeCheck) isAheadOfClock(ms int64) bool {
	o := c.in.order
	margin := c.margin()
	if !o.isTracked {
		margin = max(margin, c.in.strategy.MaxAheadMs())
	}
	return flow.Shift(ms, -margin) > o.clock && !o.cfg.SimulatedClock
}

// A witnessSearch looks for the next record that is not ahead of its Kafka timestamp. Its result holds for all records that it has passed,
// so that each is decoded once.
type witnessSearch struct {
	lookahead      // ms is the Kafka timestamp of the witness
	records, bytes int
}

func (s *witnessSearch) isOver() bool {
	return s.found || s.records >= minLookahead || s.bytes > maxEvidenceBytes
}

// compareWithWitness judges a record that has the Kafka timestamp written, but claims to be from the time earliest or later.
func (c *timeCheck) compareWithWitness(written, earliest int64) verdict {
	in, s := c.in, &c.witness
	if c.reached() > flow.Shift(written, eventtime.MaxAheadOfClock) { // the whole partition is ahead of its timestamps
		return believed
	}
	queue := in.queue[in.first:]
	if s.offset <= queue[0].Offset {
		*s = witnessSearch{lookahead: lookahead{offset: queue[0].Offset}}
	}
	for i := sort.Search(len(queue), func(i int) bool { return queue[i].Offset > s.offset }); i < len(queue) && !s.isOver(); i++ {
		r := queue[i]
		s.offset, s.ms, s.records, s.bytes = r.Offset, r.Timestamp.UnixMilli(), s.records+1, s.bytes+len(r.Value)
		if s.ms != written && r.Value != nil {
			s.found = c.isWitness(in.timeOf(r), s.ms)
		}
	}
	switch {
	case !s.isOver():
		return undecided
	case s.found && s.ms < earliest:
		return wrong
	}
	return believed
}

// isWitness reports whether a record shows that event times and Kafka timestamps are of one clock. An old record of an import does not,
// because it is behind any clock.
func (c *timeCheck) isWitness(ms, written int64) bool {
	recent := written
	if reached := c.reached(); reached != eventtime.None {
		recent = min(recent, reached)
	}
	return flow.Shift(recent, -eventtime.MaxAheadOfClock) <= ms && ms <= flow.Shift(written, maxClockSkew)
}

// vote judges the time ms of the first queued record. If that is wrong, written is the timestamp of the first record against it.
func (c *timeCheck) vote(ms int64) (written int64, _ verdict) {
	in := c.in
	v, isAhead := newTimeVote(c.reached(), ms, in.strategy.BoundMs()), c.isAheadOfClock(ms)
	result, bytes := undecided, 0
	for i, r := range in.queue[in.first+1:] {
		switch at := r.Timestamp.UnixMilli(); {
		case r.Attrs.IsControl():
		case isAhead && at < flow.Shift(ms, -maxClockSkew) && !c.isAheadOfClock(at):
			return at, wrong
		case result != undecided:
		case v.isInGap(at) && in.untimedTombstones: // the topic has Timestamps, so the event time must agree
			result = v.add(in.timeOf(r))
		default:
			result = v.add(at)
		}
		if result == wrong {
			return v.resumesAt, wrong
		}
		if bytes += len(r.Value); result == believed && !isAhead || i == eventtime.MaxVoters || bytes > maxEvidenceBytes {
			return ms, believed
		}
	}
	if c.openVoteAt < 0 || in.next > c.openVoteAt+eventtime.MaxVoters {
		c.lateVoters = 0
	}
	if in.Unfetched() == 0 {
		c.openVoteAt, c.unseenVoters = in.peek().Offset, in.fetched
	}
	return ms, undecided
}

// contradictsVote accounts for a processed record with the event time ms. It reports whether this record might have changed a vote, had it
// arrived in time.
func (c *timeCheck) contradictsVote(r *kgo.Record, ms int64) bool {
	in := c.in
	earliest := flow.Shift(in.orderTime, -maxClockSkew)
	if ms >= earliest {
		return false
	}
	c.hasHadWrong = c.hasHadWrong || c.isAheadOfClock(in.orderTime) && !c.isAheadOfClock(ms)
	isVoter := c.openVoteAt >= 0 && r.Offset <= c.openVoteAt+eventtime.MaxVoters
	if !isVoter || r.Timestamp.UnixMilli() >= flow.Shift(earliest, -in.strategy.BoundMs()) {
		return false
	}
	c.lateVoters++
	return c.lateVoters > plainMajority.lead && r.Offset >= c.unseenVoters
}
