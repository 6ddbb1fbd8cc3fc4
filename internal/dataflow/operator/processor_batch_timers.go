package operator

import (
	"slices"

	"github.com/weirstream/weir/internal/data/storehooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
)

// batchTimers finds the wall-clock timers that end a batch instead of timing out a reply.
//
// A wall-clock timer waits for lag, because a record may cancel it. A processor that collects the records of a key until its timer fires
// would then collect a whole backlog. Nothing declares that use, so the evidence is that many records of one key have passed an overdue
// timer, and that no record has canceled or postponed one. From then on, such a timer fires after the next record of its key.
//
// A batch of several keys is kept in a map of the task, and its timer may belong to a key that never recurs. There, the evidence is that
// many records have written to such a map while a timer was overdue. No timer of the processor waits then, until a record erases one.
type batchTimers struct {
	find     timerFinder // nil if all timers are timeouts
	openedAt int64       // timers that were overdue then wait for the startup backlog

	endsBatch map[*state.Timer]bool // absent while there is no evidence
	passed    map[overdueTimer]int  // the number of records

	usage     []*storehooks.Usage // of the processor's own store, followed by the shared ones
	collected int                 // records that have written to a map of the task since no timer was overdue
	spansKeys bool
}

func newBatchTimers(op *processor, now int64) batchTimers {
	b := batchTimers{
		find: op.finderOf(state.WallTime, false), openedAt: now, endsBatch: map[*state.Timer]bool{}, passed: map[overdueTimer]int{},
		usage: []*storehooks.Usage{storehooks.UsageOf(op.Pieces)},
	}
	for _, s := range op.user.Shared {
		b.usage = append(b.usage, storehooks.UsageOf(s.op.Pieces))
	}
	return b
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

func (b *batchTimers) taskWrites() (n int) {
	for _, u := range b.usage {
		n += u.TaskWrites
	}
	return n
}

// IgnoresLag implements flow.Clocked.
func (op *processor) IgnoresLag() bool {
	return op.batches.spansKeys && !op.batches.usage[0].ErasedWallTimer
}

// watchBatches runs call, which processes a record of the key, and then fires the timers that end its batch.
func (op *processor) watchBatches(c *flow.Context, key []byte, now int64, call func()) {
	b := &op.batches
	if op.wall > now {
		clear(b.passed)
		b.collected = 0
		call()
		return
	}
	overdue, writes := op.findTimers(c, b.find, key, b.openedAt, now), b.taskWrites()
	call()
	if b.taskWrites() > writes {
		b.collected++
		b.spansKeys = b.spansKeys || b.collected > minBatchRecords
	}
	for _, a := range overdue {
		after := op.findTimers(c, b.find, key, b.openedAt, now)
		if c.Err == nil && b.observe(a, isKept(a, after)) {
			op.fireOutOfTurn(c, state.WallTime, after[slices.IndexFunc(after, func(k state.Alarm) bool { return k.Timer == a.Timer })])
		}
	}
}
