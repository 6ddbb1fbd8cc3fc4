package stream

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// An Operator is where a Processor declares its state and timers. Each has a name
// of its own within the processor; names may be added later, and those that are
// left out keep what they hold.
type Operator struct {
	top    *Topology
	names  map[string]bool
	pieces []state.Declared
	timers map[string]declaredTimer
	errs   []error
	asked  map[string]query.Piece // those that can be asked for

	shared    []sharing
	schedules bool // it has some
	keyed     bool // it has state or timers of keys
}

type declaredTimer struct {
	t    *state.Timer
	ring any // func(*Context[V], K, time.Time) error
}

// Value declares a value per key.
func (op *Operator) Value[T any](name string, opts ...state.Option) *state.Value[T] {
	v := state.NewValue(name, serde.Lossless(serdeFor[T](op, name)), opts...)
	op.declare(name, v, opts)
	op.shows(name, v, codec{parse: keyless, key: unkeyed, value: decodes(lazyValueSerde[T](op.top))})
	return v
}

// List declares a list per key.
func (op *Operator) List[T any](name string, opts ...state.Option) *state.List[T] {
	l := state.NewList(name, serde.Lossless(serdeFor[T](op, name)), opts...)
	op.declare(name, l, opts)
	op.shows(name, l, codec{parse: parsePosition, key: numbered, value: decodes(lazyValueSerde[T](op.top))})
	return l
}

// Map declares a map per key.
func (op *Operator) Map[MK, MV any](name string, opts ...state.Option) *state.Map[MK, MV] {
	key := serdeFor[MK](op, name)
	if err := serde.CheckKey(key); err != nil {
		op.fail(name, err)
	}
	m := state.NewMap(name, key, serde.Lossless(serdeFor[MV](op, name)), opts...)
	op.declare(name, m, opts)
	op.shows(name, m, codecOf[MK, MV](op.top))
	return m
}

// Timer declares a timer per key that calls ring once the watermark has reached
// the time it was set to. Timers ring in the order of their times, then of their
// names and encoded keys, before the next record is processed. Build checks that
// ring is of this stream's types.
func (op *Operator) Timer[K, V any](name string, ring func(ctx *Context[V], key K, at time.Time) error) *Timer {
	return op.timer(name, state.EventTime, ring)
}

// WallTimer is Timer by the engine's clock. What it emits has the event time that
// the watermark is at, unless it calls Context.SetTime. After a restart, overdue timers
// wait until the task has processed the input that arrived while it was not running.
func (op *Operator) WallTimer[K, V any](name string, ring func(ctx *Context[V], key K, at time.Time) error) *Timer {
	return op.timer(name, state.WallTime, ring)
}

// TaskMap declares a map that all keys of a task share, as stores do in Kafka Streams:
// a record can look up what others have left, and Schedule go through it. A task has one
// partition of each source, so its map has what came from there, and moves with it.
func (op *Operator) TaskMap[MK, MV any](name string, opts ...state.Option) *state.Map[MK, MV] {
	key := serdeFor[MK](op, name)
	if err := serde.CheckKey(key); err != nil {
		op.fail(name, err)
	}
	m := state.NewTaskMap(name, key, serde.Lossless(serdeFor[MV](op, name)), opts...)
	op.declare(name, m, opts)
	op.shows(name, m, codecOf[MK, MV](op.top))
	return m
}

// Series declares values by time per key, each of which is kept until the watermark is
// past its time by keep.
func (op *Operator) Series[T any](name string, keep time.Duration) *state.Series[T] {
	s := state.NewSeries(name, serde.Lossless(serdeFor[T](op, name)), keep)
	if keep < time.Millisecond {
		op.fail(name, fmt.Errorf("its values are to be kept for %v: that must be at least a millisecond", keep))
		keep = time.Millisecond
	}
	op.declare(name, s, []state.Option{state.TTL(keep)})
	op.shows(name, s, codecFrom(always[time.Time](serde.Time), lazyValueSerde[T](op.top)))
	return s
}

func (op *Operator) timer(name string, c state.Clock, ring any) *Timer {
	t := state.NewTimer(name, c)
	op.declareTimer(name, t, ring)
	return &Timer{t}
}

func (op *Operator) declareTimer(name string, t *state.Timer, ring any) {
	op.declare(name, t, nil)
	if op.timers == nil {
		op.timers = map[string]declaredTimer{}
	}
	op.timers[name] = declaredTimer{t, ring}
}

func (op *Operator) declare(name string, d state.Declared, opts []state.Option) {
	if err := graph.ValidName(name); err != nil {
		op.fail(name, err)
	}
	if err := state.SettingsOf(opts).Validate(); err != nil {
		op.fail(name, err)
	}
	if op.names[name] {
		op.fail(name, fmt.Errorf("the name is declared twice"))
	}
	op.names[name] = true
	op.keyed = op.keyed || !state.OfTask(d)
	op.pieces = append(op.pieces, d)
}

// shows lets a piece of state be asked for.
func (op *Operator) shows(name string, d state.Declared, c query.Codec) {
	if op.asked == nil {
		op.asked = map[string]query.Piece{}
	}
	op.asked[name] = query.Piece{Codec: c, OfTask: state.OfTask(d)}
}

func (op *Operator) fail(name string, err error) {
	op.errs = append(op.errs, fmt.Errorf("state %s: %w", name, err))
}

// serdeFor is what state of that name encodes a T with.
func serdeFor[T any](op *Operator, name string) serde.Serde[T] {
	s, err := serdeOf[T](op.top)
	if err != nil {
		op.fail(name, err)
	}
	return s
}

// A Timer is one durable alarm for the key being processed. Setting, moving and
// cancelling it is committed with the record that does so, and so is its ringing:
// it rings once, wherever processes die. It may be used in Process and in timers
// only.
type Timer struct{ t *state.Timer }

// Set sets the alarm, or moves it. It rings once: at a time that has passed
// already, before the next record. A timer that is called may set itself, to a
// later time than it rang for. At the end of a bounded run all event-time timers
// fire; timers that they set, and wall-clock timers that are not due yet, are left
// for a later run. The timer keeps the call's correlation ID and trace context.
func (t *Timer) Set(at time.Time) { t.t.Set(at.UnixMilli()) }

// Every sets the alarm to the next multiple of period, counted from the epoch,
// after the present event time (for a WallTimer, after Now), and again each time
// that it has rung. Where time jumps over several, it rings once, for the last:
// state whose time to live has run out by then is gone. To tell of what expires,
// Set a timer to when it does, or give the state a longer life and delete it when
// the timer rings.
func (t *Timer) Every(period time.Duration) { t.t.Every(period.Milliseconds()) }

// Cancel unsets the alarm.
func (t *Timer) Cancel() { t.t.Cancel() }
