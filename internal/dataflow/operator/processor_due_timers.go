package operator

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/storehooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
)

// Behind a repartition topic, a quiet partition holds back the watermark, but not the records of the others. A device that reports at 0 s
// and 10 s would then reset its timer for 3 s, which would never fire. So a timer counts as due for a record once the record's carried
// watermark has reached it, like the expiry of a row, and a record must not erase a due timer.
//
// Firing every due timer would be simpler. But a processor may rely on the watermark to know that it has all records of a period, and the
// quiet partition can still send one. So only a timer that would otherwise be lost fires early. Whether it would is known after the call,
// which is therefore a trial: if it has canceled or postponed the timer, it is rolled back, and repeated after the timer has fired.

// maxEarlyFirings limits the firings before one record, because a wrong time can make a periodic timer due for decades.
const maxEarlyFirings = 10_000

// dueTimers returns the timers of a key that are due for the current record, but not by the watermark. A record from before a timer's
// time may always erase it, even if a wrong clock has moved its carried watermark.
func (op *processor) dueTimers(c *flow.Context, key []byte) []state.Alarm {
	fired, until := op.fired(c), min(c.Carried, c.Time, flow.Behind(c.Others, op.user.Delay))
	if until <= fired || until < op.NextResult() {
		return nil
	}
	return op.findTimers(c, op.eventTimers, key, fired, until)
}

// A timerFinder is a result of storehooks.TimersOf.
type timerFinder = func(after, until int64) []state.Alarm

func (op *processor) finderOf(clock state.Clock, schedules bool) timerFinder {
	find, _ := storehooks.TimersOf(op.Pieces, clock, schedules).(timerFinder)
	return find
}

// findTimers uses a timerFinder outside of a call.
func (op *processor) findTimers(c *flow.Context, find timerFinder, key []byte, after, until int64) []state.Alarm {
	op.Begin(key, c.Time, op.fired(c), false)
	found := find(after, until)
	if !op.endCall(c) {
		return nil
	}
	return found
}

// isKept reports whether a timer is among those that are set after a call, and has not been postponed.
func isKept(a state.Alarm, after []state.Alarm) bool {
	return slices.ContainsFunc(after, func(k state.Alarm) bool { return k.Timer == a.Timer && k.At <= a.At })
}

// tryBeforeTimers processes a record for whose key some timers are due. It returns false if they have fired instead.
func (op *processor) tryBeforeTimers(c *flow.Context, key []byte, due []state.Alarm, process func() error) (isDone bool) {
	op.Begin(key, c.Time, c.Carried, true)
	op.user.Shared.begin(c.Time, c.Carried, true)
	op.user.Call.IsTrial = true
	ok := op.run(c, op.fired(c), process)
	op.user.Call.IsTrial = false

	kept := op.eventTimers(math.MinInt64, due[len(due)-1].At)
	erased := slices.DeleteFunc(due, func(a state.Alarm) bool { return isKept(a, kept) })
	if !ok || len(erased) == 0 {
		op.finishCall(c, ok)
		return true
	}
	op.rollBack()
	op.finishCall(c, false)
	op.fireEarly(c, key, erased)
	return c.Err != nil
}

// fireEarly fires the due timers of a key in the order of their times, until none of the erased ones is due.
func (op *processor) fireEarly(c *flow.Context, key []byte, erased []state.Alarm) {
	isErased := func(a state.Alarm) bool {
		return slices.ContainsFunc(erased, func(e state.Alarm) bool { return e.Timer == a.Timer })
	}
	for range maxEarlyFirings {
		due := op.dueTimers(c, key)
		if c.Err != nil || !slices.ContainsFunc(due, isErased) {
			return
		}
		op.fireOutOfTurn(c, state.EventTime, due[0])
	}
}

// fireOutOfTurn fires a timer that a timerFinder has returned.
func (op *processor) fireOutOfTurn(c *flow.Context, by state.Clock, a state.Alarm) {
	record := *c
	c.Part, c.Via, c.Pair, c.Maker, c.Row = 0, 0, 0, 0, "" // the identity of a timer's output must not depend on what has made it fire
	if err := op.fireTimer(c, by, a, storehooks.TimerStep{At: a.At, Horizon: a.At}); err != nil {
		c.Fail(err)
	}
	record.Err = c.Err
	*c = record
}
