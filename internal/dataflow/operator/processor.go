package operator

import (
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/callhooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// A Processor configures a user-defined processor. Each call for a record or timer is atomic: its state changes and outputs
// all take effect, or none do.
type Processor struct {
	Node       int32
	Policy     *flow.Policy
	Descriptor store.Descriptor
	Delay      int64 // lag of the input watermark behind the task's, in ms
	Call       *Call

	Variables []store.Declared // if there are none, the processor has no store
	Loader    callhooks.Loader // may be nil
	Keyed     bool             // it has per-key state or timers
	Scheduled bool             // it has task-level schedules (punctuators)
	Shared    sharedStores
	Closes    bool // the time of the timers that fire at the end of a bounded run stays closed, like that of windows
	Guards    bool // its output is its input record, which keeps its identity

	EventIDName string // see Call.deriveEventIDs; empty if the outputs keep their IDs

	ProtectsDueTimers bool // see graph.Node.ProtectsDueTimers
	OwnTimers         bool // see graph.Node.OwnTimers
	HidesTimers       bool // see graph.Node.HidesTimers
	MayBatch          bool // see batchTimers
}

// A Call holds the context and the staged output of one processor invocation.
type Call struct {
	Context   *flow.Context
	Watermark int64
	Headers   []kgo.RecordHeader // headers for subsequent outputs
	OnFlush   func()             // for built-in processors; may be nil
	Time      int64              // event time for subsequent outputs, in ms
	Resumed   int64              // what earlier runs have closed
	IsTrial   bool               // the call may be repeated, even if it succeeds
	sent      []stagedOutput
	values    int // number of sent records that are for the main output
	err       error

	drops      int  // number of sent entries that only drop the input
	HasEffects bool // while a drop is delivered: its call has also changed state or emitted a record

	rest      func(forward func() error) error // see InPieces
	forwarded int                              // number of outputs in earlier pieces

	usedWatermark bool // see countWatermarkUse

	isRunning bool  // a user function has been called and has not returned
	globalErr error // the first error of that function in reading a global table
}

// A stagedOutput is a record that is forwarded once the call has succeeded.
type stagedOutput struct {
	value   int // main output: an index into Output.values
	deleted bool
	time    int64
	headers []kgo.RecordHeader
	side    func(*flow.Context) // emits to a side output; nil for the main output
	tag     string              // the name of that side output, if the user has declared it
}

// send stages the next value of the main output.
func (c *Call) send(deleted bool) {
	c.sent = append(c.sent, stagedOutput{value: c.values, deleted: deleted, time: c.Time, headers: c.Headers})
	c.values++
}

// SendSideOutput stages send, which emits a record to a side output.
func (c *Call) SendSideOutput(send func(*flow.Context)) {
	c.sent = append(c.sent, stagedOutput{time: c.Time, headers: c.Headers, side: send})
}

// ShrinkInput implements callhooks.Call.
func (c *Call) ShrinkInput() {
	last := &c.sent[len(c.sent)-1]
	send := last.side
	last.side = func(fc *flow.Context) {
		if input := fc.Source; input != nil {
			shrunk := *input
			if shrunk.Value, fc.Source = nil, &shrunk; flow.RecordSize(nil, nil, input.Headers) > 64<<10 {
				shrunk.Headers = nil
			}
			defer func() { fc.Source = input }()
		}
		send(fc)
	}
}

// reset drops the staged output.
func (c *Call) reset() {
	clear(c.sent)
	c.sent, c.values, c.drops = c.sent[:0], 0, 0
}

// Fail marks the call as failed. Only the first error is kept.
func (c *Call) Fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

// processor is the operator for one task.
type processor struct {
	*store.Pieces
	neverCloses
	user             Processor
	typed            typedProcessor
	key              []byte // scratch
	reportedDeadline int64  // earliest event-time deadline reported to the task
	wall             int64  // earliest wall-clock deadline reported to the task
	resumed          int64  // committed input watermark; exceeds the current one after an upstream grace period was extended
	ended            bool   // a bounded run has ended and all timers have fired
	interrupted      bool   // the last FireStep reached its limit
	armed            bool   // the schedules have been started
	lastAtEnd        int64  // with Closes: the latest timer that the end of a bounded run has fired

	eventTimers store.TimerList
	schedules   wallSchedules
	batches     batchTimers
}

// openProcessor creates a task's operator, and opens its store if it has one.
func openProcessor(t *flow.Env, p Processor, typed typedProcessor) (*processor, error) {
	op := &processor{user: p, typed: typed, lastAtEnd: math.MinInt64}
	if len(p.Variables) == 0 {
		return op, nil
	}
	part, log, progress, err := t.Store(int(p.Node), p.Descriptor)
	if err != nil {
		return nil, err
	}
	if op.Pieces, err = store.OpenPieces(part, log, p.Variables); err != nil {
		return nil, err
	}
	if p.Call != nil { // the store of a shared map has no calls of its own
		op.UseHeaders(&p.Call.Headers)
		p.Call.Resumed = progress.Closed
	}
	op.eventTimers = op.Pieces.TimersOf(store.EventTime, false)
	op.schedules = wallSchedules{op.Pieces.TimersOf(store.WallTime, true), math.MinInt64}
	if p.MayBatch && t.Backfill == nil { // a side run fires no wall-clock timers
		op.batches = newBatchTimers(op)
	}
	if p.Loader != nil {
		op.Begin(nil, progress.Closed, progress.Closed, false)
		p.Loader.Load(callhooks.Key{})
		if err := op.End(); err != nil {
			return nil, err
		}
	}
	op.resumed, op.reportedDeadline, op.wall = progress.Closed, op.NextEvent(), op.NextWall()
	t.Register(op)
	return op, nil
}

// Node implements flow.Stateful.
func (op *processor) Node() int { return int(op.user.Node) }

func (op *processor) fired(c *flow.Context) int64 { return firedAt(c, op.user.Node, op.user.Delay) }

// push handles a record with the current key. process calls the user's function.
func (op *processor) push(c *flow.Context, process func() error) {
	if op.Pieces == nil {
		fired := op.fired(c)
		op.user.Shared.begin(c.Time, max(c.Carried, fired), op.needsRollback())
		if ok := op.run(c, fired, process); op.user.Shared.end(c) && ok {
			op.deliver(c)
		}
		return
	}
	now := c.Env.Now()
	op.Clock(now)
	if op.user.Scheduled && !op.armed {
		if op.armed = true; !op.arm(c) {
			return
		}
	}
	key, ok := op.encodedKey(c)
	if !ok {
		return
	}
	if op.batches.wall != nil {
		if op.endBatches(c, key, now); c.Err != nil {
			return
		}
	}
	if due := op.dueTimers(c, key); len(due) == 0 || !op.tryBeforeTimers(c, key, due, process) {
		op.callForRecord(c, key, process)
	}
}

func (op *processor) callForRecord(c *flow.Context, key []byte, process func() error) {
	fired := op.fired(c)
	expiry := max(c.Carried, fired)
	op.Begin(key, c.Time, expiry, op.needsRollback())
	op.user.Shared.begin(c.Time, expiry, op.needsRollback())
	op.call(c, fired, process)
}

// encodedKey is base.requireKey, except that a processor without per-key state accepts a null key.
func (op *processor) encodedKey(c *flow.Context) (key []byte, ok bool) {
	switch {
	case c.NullKey && op.user.Keyed:
		c.Discard(op.user.Node, flow.NullKey, flow.KeyMissing)
		return nil, false
	case c.NullKey:
		return nil, true
	case c.RawKey != nil:
		return c.RawKey, true
	}
	var err error
	if op.key, err = op.typed.appendKey(op.key[:0]); err != nil {
		rejectUnencodableKey(c, op.user.Policy, op.user.Node, err)
		return nil, false
	}
	return flow.Bytes(op.key), true
}

// arm starts the task's schedules.
func (op *processor) arm(c *flow.Context) bool {
	if err := op.Arm(c.Time); err != nil {
		c.Fail(fmt.Errorf("operator %s: %w", c.Env.Names[op.user.Node], err))
		return false
	}
	op.schedules.next = math.MinInt64
	op.lowerDeadlines(c)
	return true
}

// needsRollback reports whether the task may continue after a failed call, whose changes must then be undone.
func (op *processor) needsRollback() bool {
	return op.user.Policy.Action != flow.Stop || op.user.Policy.Retry > 0
}

// call runs a user function for the store's current key and forwards its output.
func (op *processor) call(c *flow.Context, watermark int64, f func() error) {
	op.finishCall(c, op.run(c, watermark, f))
}

// endCall reports whether the store has worked since Begin, and otherwise fails the task.
func (op *processor) endCall(c *flow.Context) bool {
	err := op.End()
	if err != nil {
		c.Fail(fmt.Errorf("operator %s: %w", c.Env.Names[op.user.Node], err))
	}
	return err == nil
}

// finishCall ends a call, and forwards its output if ok is set.
func (op *processor) finishCall(c *flow.Context, ok bool) {
	if ok && op.user.Call.rest != nil {
		ok = op.runInPieces(c)
	}
	if op.user.Call.drops > 0 {
		op.user.Call.HasEffects = op.hasEffects()
	}
	if !op.endCall(c) {
		return
	}
	op.lowerDeadlines(c)
	if op.user.Shared.end(c) && ok {
		op.deliver(c)
	}
}

// run calls a user function under the error policy and rolls back each failed attempt.
func (op *processor) run(c *flow.Context, watermark int64, f func() error) bool {
	call := op.user.Call
	call.Context, call.Watermark = c, watermark
	c.Operator = op.user.Node
	return c.Try(op.user.Policy, op.user.Node, func() (err error) {
		done := false
		defer func() {
			call.isRunning = false
			if broken := op.readError(); broken != nil { // it overrides any error or panic that it caused
				_ = recover()
				err = broken
			}
			if !done || err != nil {
				op.rollBack()
			}
		}()
		call.Headers, call.Time, call.isRunning, call.globalErr = c.Headers, c.Time, true, nil
		err = f()
		if done = true; err == nil {
			err = op.usageError()
		}
		return err
	})
}

// deliver forwards the staged output of a successful call.
func (op *processor) deliver(c *flow.Context) {
	headers, deleted, part, ms := c.Headers, c.Deleted, c.Part, c.Time
	if len(op.user.Call.sent) > 1 && len(headers) > 0 && op.user.EventIDName != "" {
		op.user.Call.deriveEventIDs(headers, op.user.EventIDName)
	}
	for i, s := range op.user.Call.sent {
		c.Headers, c.Deleted, c.Time = s.headers, s.deleted, s.time
		if !op.user.Guards {
			c.Part = flow.PartOf(part, op.user.Call.forwarded+i)
		}
		if s.side != nil {
			s.side(c)
		} else {
			op.typed.forward(c, s.value)
		}
		if c.Err != nil {
			break
		}
	}
	c.Headers, c.Deleted, c.Part, c.Time = headers, deleted, part, ms
	op.user.Call.reset()
}

// lowerDeadlines notifies the task of deadlines that are earlier than those already reported.
func (op *processor) lowerDeadlines(c *flow.Context) {
	if d := op.NextEvent(); d < op.reportedDeadline {
		op.reportedDeadline = d
		c.Env.LowerDeadline(op.Node(), d)
		if d <= c.Carried { // the timer may be in the past, and its output then carries the fired watermark
			c.Env.ReadsWatermark = true
		}
	}
	if d := op.NextWall(); d < op.wall {
		op.wall = d
		c.Env.LowerWallDeadline(d)
	}
}

// Deadline implements flow.Stateful.
func (op *processor) Deadline() int64 {
	if op.ended {
		return math.MaxInt64
	}
	return op.NextEvent()
}

// Progress implements flow.Stateful. After an interruption, other keys may have a timer at the time of the last one.
func (op *processor) Progress() store.Progress {
	if !op.interrupted || op.lastAtEnd == math.MinInt64 {
		return store.Progress{Closed: op.lastAtEnd}
	}
	return store.Progress{Closed: op.lastAtEnd - 1}
}

// NextResult implements flow.Stateful.
func (op *processor) NextResult() int64 { return op.NextDue(store.EventTime) }

// Fire implements flow.Stateful. It fires event-time timers and expires state, in time order.
func (op *processor) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	atEnd := watermark == math.MaxInt64
	more, err := op.FireStep(c, store.TimerStep{At: watermark, Horizon: watermark, AtEnd: atEnd, Last: atEnd}, limit)
	op.ended = atEnd && !more
	return more, err
}

// FireStep is Fire for a task that fires one deadline at a time.
func (op *processor) FireStep(c *flow.Context, s store.TimerStep, limit int) (bool, error) {
	if s.Last {
		op.Ending()
	}
	more, err := op.fireTimers(c, store.EventTime, s, limit)
	op.interrupted = more
	op.reportedDeadline = op.NextEvent()
	return more, err
}

// HasResults reports whether a timer has yet to fire, once the last record of a bounded run has arrived. Unlike NextResult, it
// disregards the timers that were canceled or are left for a later run.
func (op *processor) HasResults() (bool, error) {
	op.Ending()
	_, found, _, err := op.Ring(store.EventTime, math.MaxInt64, 1)
	op.reportedDeadline = op.NextEvent()
	return found, err
}

// WallDeadline implements flow.Clocked.
func (op *processor) WallDeadline() int64 { return op.NextWall() }

// FireWall implements flow.Clocked.
func (op *processor) FireWall(c *flow.Context, now int64, limit int) (bool, error) {
	more, err := op.fireTimers(c, store.WallTime, store.TimerStep{At: now, Horizon: now}, limit)
	op.wall = op.NextWall()
	return more, err
}

// fireTimers fires up to about limit due timers of one clock, and reports whether more may be due.
func (op *processor) fireTimers(c *flow.Context, by store.Clock, s store.TimerStep, limit int) (bool, error) {
	for limit > 0 {
		a, ok, expired, err := op.Pieces.RingStep(by, s, limit)
		if limit -= expired; err != nil || !ok {
			return limit <= 0 && err == nil, err
		}
		limit--
		if op.user.Closes && s.AtEnd {
			op.lastAtEnd = max(op.lastAtEnd, a.At)
		}
		if err := op.fireTimer(c, by, a, s); err != nil || c.Err != nil {
			return false, err
		}
	}
	return true, nil
}

// fireTimer invokes the user's timer callback. The output of an event-time timer has the timer's time, and carries the
// watermark just before that or the fired watermark, whichever is later.
func (op *processor) fireTimer(c *flow.Context, by store.Clock, a store.Alarm, s store.TimerStep) error {
	if err := op.typed.setKey(a.Key); err != nil {
		return fmt.Errorf("operator %s: cannot decode state store key %q: %w", c.Env.Names[op.user.Node], a.Key, err)
	}
	before, fired := *c, op.fired(c)
	seen, skips := timerWatermark(a, s)
	if skips && s.Skips != nil {
		defer op.user.Call.countWatermarkUse(s.Skips)()
	}
	watermark, expired := max(seen, fired), max(a.At, fired)
	c.Time, c.Carried = a.At, max(a.At-1, fired)
	if by == store.WallTime {
		watermark, expired = fired, fired
		c.Time, c.Carried = max(a.Set, fired, op.resumed), fired
	}
	c.Window, c.Headers, c.Deleted, c.NullKey, c.RawKey, c.Source = window.Span{}, a.Headers, false, a.Key == nil, a.Key, nil
	op.Clock(c.Env.Now())
	op.Take(a, c.Time, expired, op.needsRollback())
	op.user.Shared.begin(c.Time, expired, op.needsRollback())
	op.call(c, watermark, func() error { return op.typed.onTimer(a.Timer, a.At) })
	before.Err = c.Err
	*c = before
	return nil
}

// Flush implements flow.Stateful.
func (op *processor) Flush(_ *flow.Context, commit, _ int64) error {
	if call := op.user.Call; call != nil && call.OnFlush != nil {
		call.OnFlush()
	}
	return op.Pieces.Flush(commit, nil)
}

// Each implements flow.Stateful.
func (op *processor) Each(f func(key any, w window.Span, value any) bool) error {
	return op.EachOf("", f)
}

// EachOf is like Each for one state variable, or for all if the name is empty.
func (op *processor) EachOf(variable string, f func(key any, w window.Span, value any) bool) error {
	var bad error
	err := op.Pieces.Entries(variable, func(key string, own, value any) bool {
		if own != nil {
			return f(own, window.Span{}, value)
		}
		k, err := op.typed.decodeKey([]byte(key))
		if err != nil {
			bad = fmt.Errorf("cannot decode state store key %q: %w", key, err)
			return false
		}
		return f(k, window.Span{}, value)
	})
	return errors.Join(err, bad)
}
