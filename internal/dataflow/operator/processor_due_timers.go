package operator

import (
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// Behind a repartition topic, a quiet partition holds back the watermark, but not the records of the others. A device that reports at 0 s
// and 10 s would then reset its timer for 3 s, which would never fire. So a timer counts as due for a record once the record's carried
// watermark has reached it, like the expiry of a row, and a record must not erase a due timer. The same holds behind MapDurable, where
// the slow call of one key holds back the watermark, but not the results of the others.
//
// Firing every due timer would be simpler. But a processor may rely on the watermark to know that it has all records of a period, and the
// quiet partition can still send one. So only a timer that would otherwise be lost fires early. Whether it would is known after the call,
// which is therefore a trial: if it has canceled or postponed the timer, it is rolled back, and repeated after the timer has fired.

// maxEarlyFirings limits the firings before one record, because a wrong time can make a periodic timer due for decades.
const maxEarlyFirings = 10_000

// passedTimers returns the timers of a key that the current record has reached, although the watermark has not. The due ones may fire
// early. The held ones must wait, because another source, branch or timer may have an earlier record. A record from before a timer's time
// has not reached it, even if a wrong clock has moved its carried watermark.
func (op *processor) passedTimers(c *flow.Context, key []byte) (due, held []store.Alarm) {
	if !op.user.RecordsPassTimers || op.eventTimers == nil {
		return nil, nil
	}
	fired, reached := op.fired(c), min(c.Carried, c.Time)
	dueUntil := fired
	if op.user.ProtectsDueTimers {
		dueUntil = min(reached, flow.Behind(c.Others, op.user.Delay))
	}
	if op.hasWarned {
		reached = dueUntil
	}
	if reached <= fired || reached < op.NextResult() {
		return nil, nil
	}
	for _, a := range op.findTimers(c, op.eventTimers, key, fired, reached) {
		if a.At <= dueUntil {
			due = append(due, a)
		} else {
			held = append(held, a)
		}
	}
	return due, held
}

// passTimers processes a record for which passedTimers has returned some.
func (op *processor) passTimers(c *flow.Context, key []byte, due, held []store.Alarm, process func() error) {
	others := c.Others
	defer func() { c.Others = others }()
	if len(due) == 0 || !op.tryBeforeTimers(c, key, due, process) {
		due, _ = op.passedTimers(c, key)
		op.holdBackDownstream(c, due)
		op.callForRecord(c, key, process)
	}
	if len(held) > 0 && c.Err == nil {
		op.warnOfErased(c, key, held)
	}
}

// holdBackDownstream keeps the output of the current record from firing a timer downstream that comes after the due ones, which the
// record has passed without erasing them. Their output is still to come, and could cancel it.
func (op *processor) holdBackDownstream(c *flow.Context, due []store.Alarm) {
	if len(due) > 0 {
		c.Others = min(c.Others, flow.Shift(due[0].At, op.user.Delay-1))
	}
}

// warnOfErased logs the first time that a record has canceled or postponed a held timer.
func (op *processor) warnOfErased(c *flow.Context, key []byte, held []store.Alarm) {
	kept := op.findTimers(c, op.eventTimers, key, math.MinInt64, held[len(held)-1].At)
	i := slices.IndexFunc(held, func(a store.Alarm) bool { return !isKept(a, kept) })
	if i < 0 || c.Err != nil {
		return
	}
	op.hasWarned = true
	c.Env.Log.Warn("a record has canceled or postponed a timer whose time had passed, so it will not fire for that time; "+
		"the timer was still waiting, because an earlier record could still have come from another source, branch or timer",
		"operator", c.Env.Names[op.user.Node], "record", c.Where(),
		"timer_time", time.UnixMilli(held[i].At).UTC(),
		"hint", "put SortByTime before the processor, so that records wait for the watermark too")
}

// findTimers returns the Alarms of a key outside of a call.
func (op *processor) findTimers(c *flow.Context, timers store.TimerList, key []byte, after, until int64) []store.Alarm {
	op.Begin(key, c.Time, op.fired(c), false)
	found := timers.Alarms(after, until)
	if !op.endCall(c) {
		return nil
	}
	return found
}

// isKept reports whether a timer is among those that are set after a call, and has not been postponed.
func isKept(a store.Alarm, after []store.Alarm) bool {
	return slices.ContainsFunc(after, func(k store.Alarm) bool { return k.Timer == a.Timer && k.At <= a.At })
}

// tryBeforeTimers processes a record for whose key some timers are due. It returns false if they have fired instead.
func (op *processor) tryBeforeTimers(c *flow.Context, key []byte, due []store.Alarm, process func() error) (isDone bool) {
	op.Begin(key, c.Time, c.Carried, true)
	op.user.Shared.begin(c.Time, c.Carried, true)
	op.user.Call.IsTrial = true
	ok := op.run(c, op.fired(c), process)
	op.user.Call.IsTrial = false

	kept := op.eventTimers.Alarms(math.MinInt64, due[len(due)-1].At)
	erased := slices.DeleteFunc(slices.Clone(due), func(a store.Alarm) bool { return isKept(a, kept) })
	if op.user.HidesTimers && len(op.user.Call.sent) > 0 { // its output could fire a timer that the output of these would postpone
		erased = due
	}
	if !ok || len(erased) == 0 {
		op.holdBackDownstream(c, due)
		op.finishCall(c, ok)
		return true
	}
	op.rollBack()
	op.finishCall(c, false)
	op.fireEarly(c, key, erased)
	return c.Err != nil
}

// fireEarly fires the due timers of a key in the order of their times, until none of the erased ones is due.
func (op *processor) fireEarly(c *flow.Context, key []byte, erased []store.Alarm) {
	isErased := func(a store.Alarm) bool {
		return slices.ContainsFunc(erased, func(e store.Alarm) bool { return e.Timer == a.Timer })
	}
	for range maxEarlyFirings {
		due, _ := op.passedTimers(c, key)
		if c.Err != nil || !slices.ContainsFunc(due, isErased) {
			return
		}
		op.fireOutOfTurn(c, store.EventTime, due[0])
	}
}

// fireOutOfTurn fires a timer that a store.TimerList has returned.
func (op *processor) fireOutOfTurn(c *flow.Context, by store.Clock, a store.Alarm) {
	record := *c
	c.Part, c.Via, c.Pair, c.Maker, c.Row = 0, 0, 0, 0, "" // the identity of a timer's output must not depend on what has made it fire
	if err := op.fireTimer(c, by, a, store.TimerStep{At: a.At, Horizon: a.At}); err != nil {
		c.Fail(err)
	}
	record.Err = c.Err
	*c = record
}
