package task

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/dataflow/scheduler"
)

// A Limit says where a task stops reading one input. Bounded runs, pauses, drains and side runs all stop a task in this way, and differ
// only in the limits that they compute. Other inputs do not wait for one that has reached its offset, unless that is provisional.
type Limit struct {
	Offset int64 // records from here on are not processed

	// OrderTime stops a source at its first record with a later time, unless it is 0. Other inputs and tasks still wait for that record. In a
	// drain, readers must process all that their writers have sent, which keeps the order only if all sources stop at the same time.
	OrderTime int64

	// IsFinal means that the input ends: a source at Offset, and a repartition topic with its writers. Its watermark then becomes infinite,
	// and further records are discarded. Any other limit closes no window, and leaves the records queued until it moves.
	IsFinal bool

	// IsDraining means that the writers of a repartition topic are stopping, and that its records must not wait for further ones.
	IsDraining bool

	// Only a Pacer sets the remaining fields.

	Floor, Ceiling int64 // of the watermark that the task takes from the input; records still carry their own

	// Continues announces that the offsets of the sources are about to move, so that the readers of ordered topics keep waiting for the task.
	Continues bool

	// IsProvisional means that the offsets of the sources will move again. To keep the order, records then wait even for a source that has
	// reached its limit: for its next record, or for Promise if it has none below End. No record waits if Promise is Infinite.
	IsProvisional bool
	End, Promise  int64

	NeedsTimes bool // the Pacer asks for the times in Progress
}

// NoLimit is the limit of an ordinary input.
var NoLimit = Limit{Offset: math.MaxInt64, Floor: math.MinInt64, Ceiling: math.MaxInt64}

// FinalLimit returns the limit of an input in a bounded run. end returns the offset at which a source partition ends.
func FinalLimit(in *Input, end func(topic string, partition int32) int64) Limit {
	limit := NoLimit
	limit.IsFinal = true
	if !in.Internal {
		limit.Offset = end(in.Topic, in.Partition)
	}
	return limit
}

// SetLimits replaces the limit of each input. The task must have no Pacer. Once a limit has been final, the run remains bounded.
func (t *Task) SetLimits(limitOf func(*Input) Limit) {
	for _, in := range t.inputs {
		wasDraining := in.limit.IsDraining
		in.limit = limitOf(in)
		if r, ok := in.kind.(*repartitionInput); ok && wasDraining && !in.limit.IsDraining { // its writers have promised to send nothing
			r.writers.Forget(repartition.Since{Offset: math.MaxInt64, Time: t.cfg.Now()}, t.cfg.Now())
		}
	}
	if t.suspended || !slices.ContainsFunc(t.inputs, (*Input).willEnd) {
		return
	}
	t.ctx.Bounded = true
	t.scheduler.Update(func(u scheduler.Update) {
		for _, in := range t.inputs {
			t.feed.checkEndOfInput(u, in)
		}
		t.feed.decideEnd(u)
	})
}

// SharesOrder reports whether the order of an input's records matters to other tasks, or that of theirs to this one.
func (t *Task) SharesOrder(in *Input) bool {
	return t.order.matters && (t.order.stamps || len(t.order.laned) > 0) && !in.isWaived
}

// HasBacklogUntil reports whether a source has a record to process that may be of an order time or earlier. That includes the records of
// an open transaction.
func (in *Input) HasBacklogUntil(ms int64) bool {
	source, ok := in.kind.(*sourceInput)
	switch {
	case !ok || in.done || in.Held():
		return false
	case in.Queued() == 0 && !in.awaitsFetch():
		return source.waitsForClock() && source.promised() <= ms && len(source.listings.pending) > 0
	}
	next, _ := source.head()
	return max(next.Time, in.orderTime) <= ms
}

// HoldsSources reports whether all sources are at limits that may move.
func (t *Task) HoldsSources() bool {
	return !slices.ContainsFunc(t.sources, func(in *sourceInput) bool { return !in.Held() })
}

func (l *Limit) endsBefore(offset int64) bool { return l.IsFinal && offset >= l.Offset }

func (l *Limit) excludesTime(ms int64) bool { return l.OrderTime != 0 && ms > l.OrderTime }

func (in *Input) willEnd() bool { return in.limit.IsFinal }

// Bounds returns the floor and the ceiling of the input's limit.
func (in *Input) Bounds() (floor, ceiling int64) { return in.limit.Floor, in.limit.Ceiling }

// Done reports whether the input has reached the offset of a final limit.
func (in *Input) Done() bool { return in.done }

// Held reports whether the input has reached the offset of a limit that may move.
func (in *Input) Held() bool {
	hasReached := in.next >= in.limit.Offset || in.Queued() > 0 && in.peek().Offset >= in.limit.Offset
	return hasReached && !in.limit.IsFinal
}
