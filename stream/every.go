package stream

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/state"
)

// An UpdateOption says which updates of a table leave.
type UpdateOption struct {
	name  string
	every time.Duration
}

// Every lets the latest change of each row out at most once per d of event time.
// The first change leaves at once; when the watermark has passed on by d, the last
// of those that have come meanwhile, if any, at the time at which it leaves. What
// waits is kept in the store called name, so that neither a crash nor a stop loses
// it; at the end of a bounded run it leaves. Rows wait for as long as event time
// stands still. d is whole milliseconds.
func Every(name string, d time.Duration) UpdateOption { return UpdateOption{name, d} }

// limited is a stream of updates with no more of them than the option lets out.
func limited[K, V any](s Stream[K, V], o UpdateOption) Stream[K, V] {
	top := s.h.top
	out := s.Process(o.name, func(op *Operator) *limiter[K, V] {
		l := &limiter[K, V]{every: o.every, value: op.Value[V]("value"), open: op.Value[interval]("open")}
		l.end = op.Timer("end", l.ring)
		return l
	})
	if o.every < time.Millisecond || o.every%time.Millisecond != 0 {
		top.graph.Fail(out.h.at.node, fmt.Errorf("updates every %v: it must be a positive number of whole milliseconds", o.every))
	}
	return out
}

// A limiter is the processor of Every.
type limiter[K, V any] struct {
	every time.Duration
	open  *state.Value[interval] // there while no update of the key may leave
	value *state.Value[V]        // of the update that waits
	end   *Timer
}

// An interval is the time after an update, and what waits in it, less its value.
type interval struct {
	End     int64 // ms
	Waits   bool
	Deleted bool
	Headers Headers
}

// Process implements Processor.
func (l *limiter[K, V]) Process(ctx *Context[V], r Record[K, V]) error {
	if i, ok := borrow(l.open); ok && r.Time.UnixMilli() < i.End {
		state.Adopt(l.open, interval{End: i.End, Waits: true, Deleted: r.Deleted, Headers: r.Headers})
		state.Adopt(l.value, r.Value)
		return nil
	}
	// Else the interval is over: what has waited in it is not the last any more.
	l.value.Clear()
	from := r.Time
	if w := ctx.Watermark(); w.After(from) {
		from = w
	}
	l.emit(ctx, r.Value, r.Deleted, from)
	return nil
}

// emit lets an update out, and opens the interval after it.
func (l *limiter[K, V]) emit(ctx *Context[V], v V, deleted bool, from time.Time) {
	if deleted {
		ctx.Delete()
	} else {
		ctx.Emit(v)
	}
	end := from.Add(l.every)
	state.Adopt(l.open, interval{End: end.UnixMilli()})
	l.end.Set(end)
}

// ring lets out what has waited.
func (l *limiter[K, V]) ring(ctx *Context[V], _ K, at time.Time) error {
	waiting, _ := borrow(l.open)
	if l.open.Clear(); !waiting.Waits {
		return nil
	}
	v, _ := borrow(l.value)
	l.value.Clear()
	ctx.SetHeaders(waiting.Headers)
	l.emit(ctx, v, waiting.Deleted, at)
	return nil
}
