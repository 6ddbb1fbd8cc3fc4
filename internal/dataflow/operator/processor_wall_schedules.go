package operator

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// wallSchedules lets the wall-clock schedules of a processor fire while its timers wait for lag. The store has one queue for both.
type wallSchedules struct {
	find store.TimerList // nil if there are none
	next int64           // a lower bound for the time of the next one
}

// ScheduleDeadline implements flow.Clocked.
func (op *processor) ScheduleDeadline() int64 {
	if op.schedules.find == nil {
		return math.MaxInt64
	}
	return max(op.schedules.next, op.NextWall())
}

// FireSchedules implements flow.Clocked.
func (op *processor) FireSchedules(c *flow.Context, now int64) {
	s := &op.schedules
	for c.Err == nil {
		due := op.findTimers(c, s.find, nil, math.MinInt64, now)
		if len(due) == 0 {
			break
		}
		op.fireOutOfTurn(c, store.WallTime, due[0])
	}
	s.next = math.MaxInt64
	if pending := op.findTimers(c, s.find, nil, now, math.MaxInt64); len(pending) > 0 {
		s.next = pending[0].At
	}
	op.wall = op.NextWall()
}
