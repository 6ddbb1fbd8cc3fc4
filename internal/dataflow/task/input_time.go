package task

import (
	"sort"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// time returns the time by which the next record is ordered, which is None if it goes first. known is false if that depends
// on records that have yet to be fetched.
func (in *Input) time() (ms int64, known bool) {
	ms = in.ownTime()
	if in.untimedTombstones && in.peek().Value == nil && ms != eventtime.None {
		return in.tombstoneTime()
	}
	return ms, true
}

// ownTime returns the timeOf the next record.
func (in *Input) ownTime() int64 {
	if !in.timed {
		in.timed, in.ms = true, in.timeOf(in.peek())
	}
	return in.ms
}

// timeOf returns the time of a queued record. Transaction markers and watermark records have none: they carry the clock of
// their writer, which says nothing about the records that follow them.
func (in *Input) timeOf(r *kgo.Record) int64 {
	if r.Attrs.IsControl() || in.Internal && flow.IsWatermarkRecord(r.Headers) {
		return eventtime.None
	}
	return in.source.TimeOf(r)
}

// A lookahead is the progress of the search for the first event time behind a tombstone. It is kept between calls, so that a
// run of tombstones is scanned once.
type lookahead struct {
	offset int64 // of the last record that was examined
	found  bool  // that record has an event time
	ms     int64
}

// tombstoneTime orders a tombstone that has only a Kafka timestamp. That is the best estimate of when the row was deleted, and
// if the tombstone went first, it would overtake the lookups before it. But the timestamp may be years ahead of the event
// times, as in an import, and must not hold back the rows that follow. The tombstone therefore takes the earlier of its
// timestamp and the next event time in its partition.
func (in *Input) tombstoneTime() (ms int64, known bool) {
	ahead, queue := &in.ahead, in.queue[in.first:]
	if ahead.offset <= queue[0].Offset {
		*ahead = lookahead{offset: queue[0].Offset}
	}
	if !ahead.found {
		from := sort.Search(len(queue), func(i int) bool { return queue[i].Offset > ahead.offset })
		for _, r := range queue[from:] {
			if ahead.offset = r.Offset; r.Value == nil {
				continue
			}
			if ahead.ms = in.timeOf(r); ahead.ms != eventtime.None {
				ahead.found = true
				break
			}
		}
	}
	switch {
	case ahead.found:
		return min(in.ms, ahead.ms), true
	case in.fetched >= in.end || in.done:
		return in.ms, true
	default: // a full queue must move on, or nothing more would be fetched
		return eventtime.None, !in.looksAhead()
	}
}

// endsInTombstones reports whether the last call of time has found no event time behind a tombstone.
func (in *Input) endsInTombstones() bool {
	return in.untimedTombstones && in.peek().Value == nil && !in.ahead.found
}

// minLookahead is the length of a run of tombstones that is ordered exactly, however little memory the queues have.
const minLookahead = 1000

// LimitLookahead sets how many tombstones an input may queue while it looks for the next event time. Any before those go first.
func (s *inputSet) LimitLookahead(records int) {
	for _, in := range s.inputs {
		in.maxAhead = max(records, minLookahead)
	}
}

// looksAhead reports whether tombstoneTime has searched the whole queue in vain, and may queue more. Paused cannot decide that: the
// worker also pauses short queues, and a paused queue may have been processed down to its last record.
func (in *Input) looksAhead() bool {
	return in.untimedTombstones && !in.ahead.found && in.ahead.offset == in.fetched-1 && (in.maxAhead == 0 || in.Queued() <= in.maxAhead)
}
