package task

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/watermark"
)

// Tick updates the task's wall clock, which drives idleness detection, watermark advancement while idle, and wall-clock
// timers. It calls requestEnd for each input that may be idle, and regularly under OrderConfig.Wait; the caller passes that
// partition's end offset to ReportEndOffset.
func (t *Task) Tick(nowMs int64, paused bool, requestEnd func(topic string, partition int32)) {
	if t.suspended {
		return
	}
	t.clock = nowMs
	t.tickMeter(nowMs)
	if t.order.tick(nowMs) {
		t.mustCommit = true // the format decides the version of the offset metadata
	}
	if t.cfg.Pacer != nil {
		t.followPacer()
		return
	}
	t.order.requestEnds(requestEnd)
	t.followLanes()
	t.warnOfWaitingTimers()
	t.warnOfPausedInput()
	for _, in := range t.sources {
		if in.strategy.IdleMs() == 0 || in.done {
			continue
		}
		if in.tick(nowMs, paused) {
			requestEnd(in.Topic, in.Partition)
		}
		t.updateIdle(in.index)
	}
	t.expireRenewals()
	t.advanceWhileIdle(nowMs)
	t.followEarlierStages()
	t.updateFired()
}

// ReportEndOffset delivers the response to an end offset request that was sent at sentAtMs.
func (t *Task) ReportEndOffset(topic string, sentAtMs, end int64) {
	in := findTopic(t.sources, topic)
	if in == nil || t.suspended {
		return
	}
	in.setEnd(sentAtMs, end)
	t.updateIdle(in.index)
	t.advanceWhileIdle(t.clock)
	t.updateFired()
}

// Advance raises the watermarks of the source partitions to ms, except for the listed topics. Tests use it to advance
// event time without a record.
func (t *Task) Advance(ms int64, except ...string) {
	for _, in := range t.sources {
		if ms > in.Watermark() && !slices.Contains(except, in.Topic) {
			in.own.Restore(ms)
			t.setWatermark(in.index, ms)
		}
	}
	staysBehind := func(in *Input) bool { return slices.Contains(except, in.Topic) || in.Internal && in.stage == 0 }
	if first := t.stages[0].merge; !slices.ContainsFunc(t.inputs, staysBehind) && first.Idle() {
		first.Advance(ms)
	}
	t.updateFired()
}

// Done reports whether a bounded run of the task is over.
func (t *Task) Done() bool {
	return t.merge.Watermark() == watermark.Infinite && !t.Due() && t.PendingCalls() == 0
}

// Progress returns the task's entry in a watermark record for the repartition sink node. Readers do not wait for an idle
// task, so it is not idle while a pending call or event time will make it send a record. Wall-clock timers do not count.
func (t *Task) Progress(node int, tasks int32) watermark.Progress {
	if t.endUndecided {
		return watermark.Progress{Task: t.ID.Partition, Tasks: tasks, Watermark: watermark.None}
	}
	s := t.stageOf(node)
	limit, pending := t.limitOf[node].progress()
	idle := !pending && t.idle(s) && !t.eventTimeDue() && !slices.ContainsFunc(t.clockDriven[node], (*op).awaitsClock)
	return watermark.Progress{
		Task: t.ID.Partition, Tasks: tasks, Watermark: flow.Behind(min(s.fired, limit), t.sub.Delays[node]), Idle: idle,
	}
}
