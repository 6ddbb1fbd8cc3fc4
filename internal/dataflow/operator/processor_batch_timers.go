package operator

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
)

// batchTimers finds the wall-clock timers that end a batch instead of timing out a reply.
//
// A wall-clock timer waits for lag, because a record may cancel it. A processor that collects the records of a key until its timer fires
// would then collect a whole backlog. Nothing declares that use, so the evidence is that many records of one key have passed an overdue
// timer, and that no record has canceled or postponed one. From then on, such a timer fires after the next record of its key.
type batchTimers struct {
	find     timerFinder // nil if all timers are timeouts
	openedAt int64       // timers that were overdue then wait for the startup backlog

	endsBatch map[*state.Timer]bool // absent while there is no evidence
	passed    map[overdueTimer]int  // the number of records
}

type overdueTimer struct {
	timer *state.Timer
	key   string
}

const (
	minBatchRecords  = 32
	maxCountedTimers = 1024
)

// observe notes what a record has done to an overdue timer, and reports whether that should fire now.
func (b *batchTimers) observe(a state.Alarm, isKept bool) (fires bool) {
	id := overdueTimer{a.Timer, string(a.Key)}
	switch _, isKnown := b.endsBatch[a.Timer]; {
	case isKnown:
	case !isKept:
		b.endsBatch[a.Timer] = false
	case b.passed[id] == minBatchRecords:
		b.endsBatch[a.Timer] = true
	case b.passed[id] > 0 || len(b.passed) < maxCountedTimers:
		b.passed[id]++
	}
	return isKept && b.endsBatch[a.Timer]
}

// overdueTimers returns the wall-clock timers of a key that are waiting.
func (op *processor) overdueTimers(c *flow.Context, key []byte, now int64) []state.Alarm {
	b := &op.batches
	if b.find == nil {
		return nil
	}
	if op.wall > now {
		clear(b.passed)
		return nil
	}
	return op.findTimers(c, b.find, key, b.openedAt, now)
}

// endBatches is called after a record, with the result of overdueTimers before it.
func (op *processor) endBatches(c *flow.Context, key []byte, overdue []state.Alarm, now int64) {
	for _, a := range overdue {
		after := op.findTimers(c, op.batches.find, key, op.batches.openedAt, now)
		if c.Err == nil && op.batches.observe(a, isKept(a, after)) {
			op.fireOutOfTurn(c, state.WallTime, after[slices.IndexFunc(after, func(k state.Alarm) bool { return k.Timer == a.Timer })])
		}
	}
}
