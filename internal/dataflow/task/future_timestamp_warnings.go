package task

import (
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// futureWarnEvery is the least time between two warnings about one partition, in ms.
const futureWarnEvery = 60_000

// A futureCheck finds event times that are so far ahead of the clock that the records after them will be late.
type futureCheck struct {
	checked int64 // event times up to this value need no check
	warnAt  int64 // earliest wall-clock time of the next warning
}

func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }

// checkFuture is called for a source record that was accepted with an event time beyond in.future.checked.
func (in *sourceInput) checkFuture(env *flow.Env, offset, ms int64) {
	now := env.Now()
	if limit := now + max(flow.FarAhead, in.strategy.MaxAheadMs()); ms <= limit {
		in.future.checked = limit
		return
	}
	in.future.checked = flow.Shift(ms, 1000) // a partition full of such records must not read the clock for each
	if now < in.future.warnAt {
		return
	}
	in.future.warnAt = now + futureWarnEvery
	env.Log.Warn("a record's event time is more than a day ahead of the clock. It advances the watermark, so later records of its "+
		"partition may be dropped as late. Set "+remedy.MaxAhead.In(env.Language)+" on the source to reject such records",
		"topic", in.Topic, "partition", in.Partition, "offset", offset, "event_time", formatTime(ms))
}

// warnOfFutureWatermark repeats the warning when a task opens: the watermark is committed, so a restart does not help.
func (in *sourceInput) warnOfFutureWatermark(env *flow.Env, now int64) {
	if in.Watermark() > now+max(flow.FarAhead, in.strategy.MaxAheadMs()) {
		env.Log.Warn("the committed watermark of a partition is more than a day ahead of the clock, so its records may be dropped "+
			"as late. Set "+remedy.MaxAhead.In(env.Language)+" on the source. To keep the state, run streamrun savepoint take "+
			"--drain, then streamrun restore --watermark TIME; otherwise reset the application with streamrun reset",
			"topic", in.Topic, "partition", in.Partition, "watermark", formatTime(in.Watermark()))
	}
}
