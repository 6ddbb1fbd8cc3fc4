package stream

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
)

// Schedule lets ring be called once per task at the multiples of a period, counted from
// the epoch, as the watermark gets there: before the next record. It begins with the
// first record of the task. Where time jumps over several, ring is called once, for the
// last. That is committed as all else, so that each time is rung for once, wherever
// processes die. ring may use what TaskMap declares, which all keys of the task share.
func (op *Operator) Schedule[K, V any](name string, every time.Duration, ring func(ctx *TaskContext[K, V], at time.Time) error) {
	op.schedule(name, state.EventTime, every, ring)
}

// WallSchedule is Schedule by the engine's clock. What it emits has the event time that
// the watermark is at.
func (op *Operator) WallSchedule[K, V any](name string, every time.Duration, ring func(ctx *TaskContext[K, V], at time.Time) error) {
	op.schedule(name, state.WallTime, every, ring)
}

func (op *Operator) schedule(name string, c state.Clock, every time.Duration, ring any) {
	if every < time.Millisecond {
		op.fail(name, fmt.Errorf("a period of %v: it must be at least a millisecond", every))
		every = time.Millisecond
	}
	t := state.NewSchedule(name, c, every.Milliseconds())
	op.schedules = true
	op.declareTimer(name, t, ring)
}

// A TaskContext is what a schedule may do when it is called. As a context.Context it
// ends when the task must. It must not be kept.
type TaskContext[K, V any] struct {
	context.Context
	of   *Context[V]
	next flow.Push[K, V]
}

// Emit sends a copy of v downstream under a key, with the time that the schedule rings for. The
// key may belong to another partition: Build asks for a Repartition in front of what
// keeps state by it.
func (c *TaskContext[K, V]) Emit(key K, v V) { c.send(key, c.of.copyValue.Of(v), false) }

// Delete sends a tombstone for a key downstream.
func (c *TaskContext[K, V]) Delete(key K) {
	var zero V
	c.send(key, zero, true)
}

func (c *TaskContext[K, V]) send(key K, v V, deleted bool) {
	next := c.next
	c.of.call.SendAside(func(fc *flow.Context) {
		fc.NullKey, fc.Deleted = false, deleted
		next(fc, key, v)
		fc.NullKey, fc.Deleted = true, false
	})
}

// SetHeaders sets the headers of what is sent from now on; there are none before.
func (c *TaskContext[K, V]) SetHeaders(h Headers) { c.of.SetHeaders(h) }

// SetTime sets the event time of what is sent from now on; see Context.SetTime.
func (c *TaskContext[K, V]) SetTime(t time.Time) { c.of.SetTime(t) }

// Watermark is the present event-time progress; see Context.Watermark.
func (c *TaskContext[K, V]) Watermark() time.Time { return c.of.Watermark() }

// Now is the present time of the engine's clock, which tests control.
func (c *TaskContext[K, V]) Now() time.Time { return c.of.Now() }

// Logger logs with the names of operator and task.
func (c *TaskContext[K, V]) Logger() *slog.Logger { return c.of.Logger() }
