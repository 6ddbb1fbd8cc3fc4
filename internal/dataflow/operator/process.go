package operator

import (
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A Processor runs a user's processor: what it does with a record or a timer is
// done as a whole, or not at all.
type Processor[K, V, V2 any] struct {
	Spec[K, V, struct{}]
	Call *Call[V2]
	// Process and Ring are the user's functions.
	Process func(c *flow.Context, k K, v V) error
	Ring    func(c *flow.Context, timer *state.Timer, k K, at int64) error
	Next    flow.Push[K, V2]

	Keyed     bool // it has state or timers of keys
	Scheduled bool // it has timers of the task
	Shared    commons
}

// A Call is one call of a processor: what it may see, and what it has sent.
type Call[V any] struct {
	Context   *flow.Context
	Watermark int64
	Headers   []kgo.RecordHeader // of what is sent
	OnFlush   func()             // for built-in processors; may be nil
	Time      int64              // event time of what is sent, ms
	sent      []sending[V]
	refused   error
}

// A sending is a value that goes downstream once the call has succeeded.
type sending[V any] struct {
	value   V
	deleted bool
	time    int64
	headers []kgo.RecordHeader
	side    func(*flow.Context) // nil: it goes the main way
}

// Send sends a value, or a tombstone.
func (c *Call[V]) Send(v V, deleted bool) {
	c.sent = append(c.sent, sending[V]{value: v, deleted: deleted, time: c.Time, headers: c.Headers})
}

// SendAside sends what send hands on.
func (c *Call[V]) SendAside(send func(*flow.Context)) {
	c.sent = append(c.sent, sending[V]{time: c.Time, headers: c.Headers, side: send})
}

// Refuse lets the call fail.
func (c *Call[V]) Refuse(err error) {
	if c.refused == nil {
		c.refused = err
	}
}

// processor is the operator for one task.
type processor[K, V, V2 any] struct {
	base[K, V, struct{}]
	*state.Pieces
	neverCloses
	user    Processor[K, V, V2]
	nearest int64 // the earliest watermark that the task knows of
	wall    int64 // the earliest time of the clock that the task knows of
	resumed int64 // the committed watermark of its input: ahead of the current one after a grace period upstream was extended
	ended   bool  // a bounded run has, and all timers have rung
	armed   bool  // its schedules are set
}

// Stateless makes a processor that has declared no state.
func (p Processor[K, V, V2]) Stateless() flow.Push[K, V] {
	op := &processor[K, V, V2]{base: base[K, V, struct{}]{Spec: p.Spec}, user: p}
	return func(c *flow.Context, k K, v V) {
		p.Shared.begin(c.Time, op.now(c), op.revocable())
		ok := op.run(c, flow.Behind(c.FiredAt(p.Node), p.Hold), func() error { return p.Process(c, k, v) })
		if p.Shared.end(c) && ok {
			op.deliver(c, k)
		}
	}
}

// Open makes the operator of a processor that has declared pieces of state.
func (p Processor[K, V, V2]) Open(t *flow.Task, declared []state.Declared) (flow.Push[K, V], error) {
	op, err := p.open(t, declared)
	if err != nil {
		return nil, err
	}
	return op.push, nil
}

func (p Processor[K, V, V2]) open(t *flow.Task, declared []state.Declared) (*processor[K, V, V2], error) {
	part, log, progress, err := t.Store(int(p.Node), p.Descriptor)
	if err != nil {
		return nil, err
	}
	pieces, err := state.OpenPieces(part, log, declared)
	if err != nil {
		return nil, err
	}
	op := &processor[K, V, V2]{base: base[K, V, struct{}]{Spec: p.Spec}, Pieces: pieces, user: p, resumed: progress.Closed}
	if p.Call != nil { // the store of a shared map has no calls of its own
		pieces.UseHeaders(&p.Call.Headers)
	}
	op.nearest, op.wall = pieces.NextEvent(), pieces.NextWall()
	t.Register(op)
	return op, nil
}

func (op *processor[K, V, V2]) push(c *flow.Context, k K, v V) {
	op.Clock(c.Task.Now())
	if op.user.Scheduled && !op.armed {
		if op.armed = true; !op.arm(c) {
			return
		}
	}
	var key []byte
	if op.user.Keyed || !c.NullKey {
		ok := false
		if key, ok = op.keyed(c, k); !ok {
			return
		}
	}
	op.Begin(key, c.Time, op.now(c), op.revocable())
	op.user.Shared.begin(c.Time, op.now(c), op.revocable())
	op.call(c, k, op.fired(c), func() error { return op.user.Process(c, k, v) })
}

// arm sets the schedules of the task.
func (op *processor[K, V, V2]) arm(c *flow.Context) bool {
	if err := op.Arm(c.Time); err != nil {
		c.Fail(fmt.Errorf("operator %s: %w", c.Task.Names[op.Spec.Node], err))
		return false
	}
	op.lower(c)
	return true
}

// revocable reports whether the task may go on after a failure.
func (op *processor[K, V, V2]) revocable() bool {
	return op.Policy.Action != flow.Stop || op.Policy.Retry > 0
}

// call runs a user function for the key that the pieces are at, and hands on
// what it has sent.
func (op *processor[K, V, V2]) call(c *flow.Context, k K, watermark int64, f func() error) {
	ok := op.run(c, watermark, f)
	if err := op.End(); err != nil {
		c.Fail(fmt.Errorf("operator %s: %w", c.Task.Names[op.Spec.Node], err))
		return
	}
	op.lower(c)
	if op.user.Shared.end(c) && ok {
		op.deliver(c, k)
	}
}

// run calls a user function under the policy. A call that has failed has done
// nothing.
func (op *processor[K, V, V2]) run(c *flow.Context, watermark int64, f func() error) bool {
	call := op.user.Call
	call.Context, call.Watermark = c, watermark
	c.Operator = op.Spec.Node
	return c.Try(op.Policy, op.Spec.Node, func() (err error) {
		done := false
		defer func() {
			if op.Pieces != nil && op.Broken() != nil { // what became of what could not be read says nothing, be it a panic
				_ = recover()
				err = op.Broken()
			} else if broken := op.user.Shared.broken(); broken != nil {
				_ = recover()
				err = broken
			}
			if !done || err != nil {
				op.revoke()
			}
		}()
		call.Headers, call.Time = c.Headers, c.Time
		err = f()
		if done = true; err == nil {
			err = op.refusal()
		}
		return err
	})
}

// refusal is what the user function did that cannot be, nil if nothing.
func (op *processor[K, V, V2]) refusal() error {
	if op.user.Call.refused != nil {
		return op.user.Call.refused
	}
	if op.Pieces != nil && op.Refused() != nil {
		return op.Refused()
	}
	return op.user.Shared.refused()
}

func (op *processor[K, V, V2]) revoke() {
	clear(op.user.Call.sent)
	op.user.Call.sent, op.user.Call.refused = op.user.Call.sent[:0], nil
	if op.Pieces != nil {
		op.Revoke()
	}
	op.user.Shared.revoke()
}

// deliver hands on what a call has sent.
func (op *processor[K, V, V2]) deliver(c *flow.Context, k K) {
	headers, deleted, part, ms := c.Headers, c.Deleted, c.Part, c.Time
	for i, s := range op.user.Call.sent {
		c.Headers, c.Deleted, c.Part, c.Time = s.headers, s.deleted, flow.PartOf(part, i), s.time
		if s.side != nil {
			s.side(c)
		} else {
			op.user.Next(c, k, s.value)
		}
		if c.Err != nil {
			break
		}
	}
	c.Headers, c.Deleted, c.Part, c.Time = headers, deleted, part, ms
	clear(op.user.Call.sent)
	op.user.Call.sent = op.user.Call.sent[:0]
}

// lower tells the task when something is due earlier than it knows.
func (op *processor[K, V, V2]) lower(c *flow.Context) {
	if d := op.NextEvent(); d < op.nearest {
		op.nearest = d
		c.Task.Lower(op.Node(), d)
	}
	if d := op.NextWall(); d < op.wall {
		op.wall = d
		c.Task.LowerWall(d)
	}
}

// Deadline implements flow.Stateful.
func (op *processor[K, V, V2]) Deadline() int64 {
	if op.ended {
		return math.MaxInt64
	}
	return op.NextEvent()
}

// Fire implements flow.Stateful: it rings timers, and forgets what expires, in
// the order of time.
func (op *processor[K, V, V2]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	if watermark == math.MaxInt64 {
		op.Ending()
	}
	more, err := op.ring(c, state.EventTime, watermark, limit)
	op.ended = watermark == math.MaxInt64 && !more
	op.nearest = op.NextEvent()
	return more, err
}

// WallDeadline implements flow.Clocked.
func (op *processor[K, V, V2]) WallDeadline() int64 { return op.NextWall() }

// FireWall implements flow.Clocked: it rings timers.
func (op *processor[K, V, V2]) FireWall(c *flow.Context, now int64, limit int) (bool, error) {
	more, err := op.ring(c, state.WallTime, now, limit)
	op.wall = op.NextWall()
	return more, err
}

// ring rings the timers of a clock that are due, up to about limit.
func (op *processor[K, V, V2]) ring(c *flow.Context, by state.Clock, now int64, limit int) (bool, error) {
	for limit > 0 {
		a, ok, forgotten, err := op.Pieces.Ring(by, now, limit)
		if limit -= forgotten; err != nil || !ok {
			return limit <= 0 && err == nil, err
		}
		limit--
		if err := op.rung(c, by, a, now); err != nil || c.Err != nil {
			return false, err
		}
	}
	return true, nil
}

// rung calls the user for a timer. Its results have the time that it rang for,
// and carry the watermark before that; if that has passed already, the watermark
// up to which all was closed when it was set.
func (op *processor[K, V, V2]) rung(c *flow.Context, by state.Clock, a state.Alarm, now int64) error {
	var k K
	var err error
	if a.Key != nil {
		k, err = op.Spec.Key.Decode(a.Key)
	}
	if err != nil {
		return fmt.Errorf("operator %s: cannot decode the key %q of its own store: %w", c.Task.Names[op.Spec.Node], a.Key, err)
	}
	before, fired := *c, op.fired(c)
	watermark, expired := now, max(a.At, fired)
	c.Time, c.Carried = a.At, max(a.At-1, fired)
	if by == state.WallTime {
		watermark, expired = fired, fired
		c.Time, c.Carried = max(a.Set, fired, op.resumed), fired
	}
	c.Window, c.Headers, c.Deleted, c.NullKey, c.RawKey, c.Source = window.Span{}, a.Headers, false, a.Key == nil, a.Key, nil
	op.Clock(c.Task.Now())
	op.Take(a, c.Time, expired, op.revocable())
	op.user.Shared.begin(c.Time, expired, op.revocable())
	op.call(c, k, watermark, func() error { return op.user.Ring(c, a.Timer, k, a.At) })
	before.Err = c.Err
	*c = before
	return nil
}

// Flush implements flow.Stateful.
func (op *processor[K, V, V2]) Flush(_ *flow.Context, commit, _ int64) error {
	if call := op.user.Call; call != nil && call.OnFlush != nil {
		call.OnFlush()
	}
	return op.Pieces.Flush(commit, nil)
}

// Each implements flow.Stateful.
func (op *processor[K, V, V2]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.EachOf("", f)
}

// EachOf is Each for one piece, or for all if it has no name.
func (op *processor[K, V, V2]) EachOf(piece string, f func(key any, w window.Span, value any) bool) error {
	var bad error
	err := op.Pieces.Entries(piece, func(key string, own, value any) bool {
		if own != nil {
			return f(own, window.Span{}, value)
		}
		k, err := op.Spec.Key.Decode([]byte(key))
		if err != nil {
			bad = fmt.Errorf("cannot decode the key %q of its own store: %w", key, err)
			return false
		}
		return f(k, window.Span{}, value)
	})
	return errors.Join(err, bad)
}
