package operator

import (
	"math"

	"github.com/weirstream/weir/internal/store"
)

// timerWatermark returns the watermark that the callback of an event-time timer sees, and whether that is beyond the step.
//
// A callback that sets its timer relative to the watermark is periodic, so it skips a gap by the rule for periods. Otherwise a timer of
// one second would fire 31 million times for a timestamp that is a year ahead.
func timerWatermark(a store.Alarm, s store.TimerStep) (watermark int64, skips bool) {
	switch period := max(a.At-a.Set, 1); {
	case s.Last:
		return math.MaxInt64, false
	case s.Periods == 0, (s.Horizon-s.At)/period > s.Periods:
		return s.Horizon, s.Horizon > s.At
	}
	return s.At, false
}

// NoteWatermarkUse records that the result of the call may depend on its Watermark.
func (c *Call) NoteWatermarkUse() { c.usedWatermark, c.Context.Env.ReadsWatermark = true, true }

// countWatermarkUse increments count if the processor reads the watermark before the returned function is called. The processors that
// receive its output do not count, because they see only the fired watermark.
func (c *Call) countWatermarkUse(count *int64) (end func()) {
	c.usedWatermark = false
	return func() {
		if c.usedWatermark {
			*count++
		}
	}
}
