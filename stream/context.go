package stream

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

// A Context is what a Processor may do while it handles one record or timer. As
// a context.Context it ends when the task must. It must not be kept.
type Context[V any] struct {
	context.Context
	call  *operator.Call[V]
	key   any
	sides map[string]any // what takes what is sent to a tag: a *sideOutput[U]
	where *graph.Node

	copyValue deepcopy.Func[V]

	naming *flow.Naming // once it was asked for
}

// Value implements context.Context.
func (c *Context[V]) Value(key any) any {
	if key == (callKey{}) {
		return c.name
	}
	return c.Context.Value(key)
}

// name is the name of the record that is processed.
func (c *Context[V]) name() (string, error) {
	of := c.call.Context
	if c.naming == nil {
		c.naming = of.Task.Naming(c.where.ID)
	}
	return of.Name(c.naming)
}

// at notes the present key, for side outputs.
func (c *Context[V]) at(key any) {
	if len(c.sides) > 0 {
		c.key = key
	}
}

// Emit sends a copy of v downstream under the present key, with the present event time:
// the record's, or the time that the timer rings for. See also SetTime.
func (c *Context[V]) Emit(v V) { c.call.Send(c.copyValue.Of(v), false) }

// Delete sends a tombstone for the present key downstream.
func (c *Context[V]) Delete() {
	var zero V
	c.call.Send(zero, true)
}

// EmitTo sends a copy of v to the side output of that tag, if there is one.
func (c *Context[V]) EmitTo[U any](t Tag[U], v U) {
	send, ok := c.sides[t.name]
	if !ok {
		return
	}
	typed, ok := send.(*sideOutput[U])
	if !ok {
		c.call.Refuse(fmt.Errorf("tag %s is read as another type than %T", t.name, v))
		return
	}
	key, own := c.key, typed.copyValue.Of(v)
	c.call.SendAside(func(fc *flow.Context) { typed.push(fc, key, own) })
}

// Headers are the headers that Emit, EmitTo and Delete send: those of the record,
// unless others were set; a timer has the correlation-id, traceparent and tracestate
// that Headers returned when it was last set.
func (c *Context[V]) Headers() Headers { return c.call.Headers }

// SetHeaders replaces the headers of what this call sends from now on.
func (c *Context[V]) SetHeaders(h Headers) { c.call.Headers = h }

// SetTime sets the event time, in whole milliseconds, of what this call sends from now on. It affects neither state, timers
// nor the watermark: output that is older than the watermark may be late downstream. A wall-clock timer uses
// SetTime(ctx.Now()) to stamp its output with the clock. The zero time, or one outside the years 1 to 9999, fails the call.
func (c *Context[V]) SetTime(t time.Time) {
	if year := t.UTC().Year(); t.IsZero() || year < 1 || year > 9999 {
		c.call.Refuse(fmt.Errorf("SetTime(%v): an event time must be non-zero and within the years 1 to 9999", t))
		return
	}
	c.call.Time = t.UnixMilli()
}

// Watermark is the present event-time progress: no record older than it is
// expected. It is the zero time before anything is known, and at the end of a
// bounded run later than all.
func (c *Context[V]) Watermark() time.Time {
	if c.call.Watermark == math.MinInt64 {
		return time.Time{}
	}
	return time.UnixMilli(c.call.Watermark).UTC()
}

// Now is the present time of the engine's clock, which tests control.
func (c *Context[V]) Now() time.Time { return time.UnixMilli(c.call.Context.Task.Now()).UTC() }

// Logger logs with the names of operator and task, and says which record is
// processed.
func (c *Context[V]) Logger() *slog.Logger {
	t := c.call.Context.Task
	return t.Log.With("operator", c.where.Name, "task", fmt.Sprintf("%d_%d", t.Sub, t.Partition), "record", c.call.Context.Where())
}
