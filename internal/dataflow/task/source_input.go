package task

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/dataflow/scheduler"
)

// A sourceInput is a partition of a source topic. It derives its watermark from its own records, and learns from listings of its end
// offset that it has no more.
type sourceInput struct {
	*Input
	order *inputOrder

	strategy eventtime.Strategy
	own      *eventtime.Partition
	idleness *eventtime.Idleness
	received bool      // a record with an event time was processed since the last idleness check
	listedAt int64     // at this wall-clock time, the partition had no records beyond Input.end
	arrivals *arrivals // nil unless wall-clock timers may wait for its records

	times   timeCheck
	imports importDetector
	future  futureRecords
	movedBy Mover
}

func newSourceInput(in *Input, order *inputOrder, cfg *Config) *sourceInput {
	strategy := cfg.Plan.Nodes[in.node].Reader.Strategy
	source := &sourceInput{
		Input: in, order: order, strategy: strategy, own: eventtime.NewPartition(strategy, cfg.Committed[in.index].Meta.Partition),
		idleness: eventtime.NewIdleness(strategy, cfg.Now()), listedAt: eventtime.None, movedBy: Mover{Time: eventtime.None},
	}
	source.times = timeCheck{in: source, decidedAt: -1, openVoteAt: -1, tolerance: eventtime.Infinite}
	if !cfg.Order.SimulatedClock {
		source.times.tolerance = cfg.Plan.Tolerance(cfg.Plan.Nodes[in.node])
	}
	return source
}

func (in *sourceInput) Watermark() int64 { return in.own.Watermark() }
func (in *sourceInput) Idle() bool       { return in.next >= in.end && in.Quiet() }
func (in *sourceInput) Quiet() bool      { return in.idleness.Idle() }

func (in *sourceInput) CatchingUp() bool {
	return in.next < in.backlogEnd && !in.done && in.Watermark() != eventtime.Infinite
}

func (in *sourceInput) Backlog() scheduler.Backlog {
	return scheduler.Backlog{Offset: in.next, End: in.backlogEnd, Slowest: repartition.UnknownWriter}
}

func (in *sourceInput) directWatermark() (int64, bool) { return in.Watermark(), !in.done }

// highestEventTime returns the highest event time that the source has read.
func (in *sourceInput) highestEventTime() int64 {
	return flow.Shift(in.Watermark(), in.strategy.BoundMs())
}

// stallsWatermark reports whether the task's watermark waits for the source, and only a record that has yet to be written can move it.
func (in *sourceInput) stallsWatermark() bool {
	return in.strategy.IdleMs() == 0 && !in.lookupOnly && !in.done && in.fetched >= in.end
}

// tick passes the wall clock to the detection of idleness, and reports whether that needs the end offset.
func (in *sourceInput) tick(now int64, paused bool) (needsEnd bool) {
	needsEnd = in.idleness.Observe(now, in.next, in.received, paused)
	in.received = false
	return needsEnd
}

// setEnd applies a listing of the high watermark. An open transaction may keep that out of reach, so it counts as lag, for which other
// records wait, only if the order has asked for it.
func (in *sourceInput) setEnd(sentAt, end int64) {
	if in.waitsForClock() || in.listedAt < in.order.interruptedAt {
		in.end = max(in.end, end)
	}
	if in.arrivals != nil {
		in.arrivals.add(sentAt, end)
	}
	in.listedAt = max(in.listedAt, sentAt)
	in.idleness.Answer(sentAt, end, in.next)
}

func (in *sourceInput) head() (repartition.Rank, repartition.State) {
	next, state := in.queueHead()
	switch {
	case state == repartition.InLog:
		if in.order.isTracked || in.times.guardsWatermark() {
			next.Time, state = in.placeFirst(next.Time)
		}
	case state == repartition.Awaited:
	case in.isEndOutdated():
		state = repartition.Awaited
	case in.waitsForClock():
		next.Time, state = in.promised(), repartition.Awaited
	}
	return next, state
}

// placeFirst returns the head for the first queued record, which has the time ms unless a later record lowers that.
func (in *sourceInput) placeFirst(ms int64) (int64, repartition.State) {
	ms, isFinal := in.checkTime(ms)
	mayFall := !isFinal && in.times.isAheadOfClock(ms) || in.endsInTombstones()
	switch {
	case in.awaitsEvidence:
		return eventtime.None, repartition.Awaited
	case in.waitsForClock() && mayFall && in.promised() < ms && ms <= in.order.horizon:
		return in.promised(), repartition.Awaited
	}
	return ms, repartition.InLog
}

// checkTime is timeCheck.place, and notes whether the first queued record must wait for more to be fetched.
func (in *sourceInput) checkTime(ms int64) (at int64, isFinal bool) {
	at, isFinal = in.times.place(ms)
	in.awaitsEvidence = !isFinal && in.Unfetched() > 0
	return at, isFinal
}

// awaitsVerdict replaces head for the only input of a task, whose time matters to nothing but the watermark.
func (in *sourceInput) awaitsVerdict() bool {
	if !in.times.guardsWatermark() {
		return false
	}
	if ms := in.ownTime(); !in.isFuture(ms) {
		in.checkTime(ms)
	}
	return in.awaitsEvidence
}

// waitsForClock reports whether other inputs wait for the source at the end of its log; see OrderConfig.Wait.
func (in *sourceInput) waitsForClock() bool { return in.order.wait > 0 && !in.order.ctx.Bounded }

// promised returns the lowest order time that OrderConfig.Wait allows for a record beyond the known end.
func (in *sourceInput) promised() int64 {
	return max(in.orderTime, flow.Shift(in.listedAt, -in.order.wait))
}

// isEndOutdated reports whether the end offset dates from before an interruption.
func (in *sourceInput) isEndOutdated() bool {
	return in.listedAt < in.order.interruptedAt && !in.Held()
}

func (in *sourceInput) hasUnknownEnd() bool {
	awaitsFirstListing := in.waitsForClock() && in.listedAt == eventtime.None && !in.Held()
	return awaitsFirstListing || in.isEndOutdated()
}

func (in *sourceInput) canReadOn() bool          { return false }
func (in *sourceInput) unprocessed() int         { return in.Queued() }
func (in *sourceInput) position() (int64, int32) { return in.next, in.epoch }

func (in *sourceInput) orderPosition(bool) repartition.Position {
	return repartition.Position{Cut: repartition.Rank{Time: in.orderTime}}
}

func (in *sourceInput) resumeOrder(at repartition.Position) {
	if highest := in.highestEventTime(); at == repartition.Start && highest <= in.order.horizon {
		in.orderTime = highest
	}
}

// process processes the first queued record.
func (in *sourceInput) process(t *Task, h *head) {
	r := in.pop()
	switch {
	case in.limit.endsBefore(r.Offset):
		in.next = in.limit.Offset
	case r.Attrs.IsControl(): // transaction marker
	case !in.deliver(t, h, r):
		in.unpop(r)
		return
	}
	r.Recycle()
}

// deliver processes a data record. It returns false if that has failed, or must be retried.
func (in *sourceInput) deliver(t *Task, h *head, r *kgo.Record) bool {
	if !t.beginRecord(h) {
		return false
	}
	t.ctx.Carried = in.Watermark()
	ms, ok := t.read(in.Input, r)
	if !ok {
		return false
	}
	if ms != eventtime.None {
		in.observe(t.Env, r.Offset, ms)
	}
	if in.order.isTracked {
		// A replay would find this record behind the last tombstone, and give that its earlier time; see tombstoneTime.
		movesTombstone := in.untimedTombstones && r.Value != nil && h.Time != eventtime.None && h.orderTime() > in.highestEventTime()
		contradictsVote := ms != eventtime.None && in.times.contradictsVote(r, ms)
		in.order.processed(h, movesTombstone || contradictsVote)
	}
	return true
}

// observe accounts for the event time of a record that has been processed.
func (in *sourceInput) observe(env *flow.Env, offset, ms int64) {
	in.imports.observe(ms)
	switch {
	case in.isFuture(ms):
		in.noteFuture(env, offset, ms)
	case in.times.hasRejected(offset):
	default:
		in.own.Observe(ms)
		if ms > in.movedBy.Time {
			in.movedBy, in.future.last = Mover{offset, ms}, nil
		}
	}
	in.received = true
	if in.idleness.Idle() {
		in.idleness.Observe(env.Now(), in.next, true, false)
	}
}
