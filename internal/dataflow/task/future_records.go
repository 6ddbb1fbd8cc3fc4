package task

import (
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// futureWarnEvery is the least time between two warnings about one partition, in ms.
const futureWarnEvery = 60_000

// futureRecords is what a source partition knows of its records that are too far ahead of the clock to move the watermark.
type futureRecords struct {
	last   *Mover // nil if another record has moved the watermark since
	warnAt int64  // earliest wall-clock time of the next warning
}

func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }

// isFuture reports whether an event time is further ahead than eventtime.MaxAheadOfClock. A source with MaxAhead has declared its own
// limit, and rejects the records beyond it.
func (in *sourceInput) isFuture(ms int64) bool {
	return ms > in.order.horizon && in.strategy.MaxAheadMs() == 0
}

// noteFuture accounts for a processed record whose time isFuture.
func (in *sourceInput) noteFuture(env *flow.Env, offset, ms int64) {
	f := &in.future
	if f.last == nil {
		f.last = new(Mover)
	}
	*f.last = Mover{offset, ms}
	if !in.times.guardsWatermark() || in.order.clock < f.warnAt {
		return
	}
	f.warnAt = in.order.clock + futureWarnEvery
	env.Log.Warn("a record's event time is more than a minute ahead of the clock, so it does not move the watermark; check the clocks "+
		"of its producer and of this instance, or set "+remedy.MaxAhead.In(env.Language)+" on the source if such times are right",
		"topic", in.Topic, "partition", in.Partition, "offset", offset, "event_time", formatTime(ms))
}

// warnOfFutureWatermark runs when a task opens: the watermark is committed, so a restart does not help.
func (in *sourceInput) warnOfFutureWatermark(env *flow.Env, now int64) {
	if in.Watermark() > now+max(flow.FarAhead, in.strategy.MaxAheadMs()) {
		env.Log.Warn("the committed watermark of a partition is more than a day ahead of the clock, so its records may be dropped "+
			"as late. To keep the state, run streamrun savepoint take --drain, then streamrun restore --watermark TIME; "+
			"otherwise reset the application with streamrun reset",
			"topic", in.Topic, "partition", in.Partition, "watermark", formatTime(in.Watermark()))
	}
}
