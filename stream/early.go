package stream

import (
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// early is the processor of a Forever.
type early[K, V, A any] struct {
	add     func(a A, v V, ms int64, existed bool) A
	merge   func(before, since A) A // nil unless what has come since the last result is kept apart
	records int
	period  time.Duration
	afresh  bool

	total, since *state.Value[A] // the same one, unless since is kept apart
	course       *state.Value[course]
	tick, end    *Timer

	keys   serde.Serde[K]
	values serde.Serde[A]
	guard  *operator.Guard[V, A] // of since
	opened bool
}

// A course is where a key is between its results.
type course struct {
	Records int   // since the last one that came of their number
	Last    int64 // time of the latest record, ms
	Changed bool  // since the last result
	Ticks   bool  // the timer of the period is set
	Ends    bool  // that for the end of a bounded run is
	Headers Headers
}

// endOfRuns is a time that only a bounded run reaches, at its end.
var endOfRuns = time.UnixMilli(math.MaxInt64 / 2)

// Process implements Processor.
func (p *early[K, V, A]) Process(ctx *Context[A], r Record[K, V]) error {
	if r.Deleted {
		ctx.call.Context.Drop(int32(ctx.where.ID), flow.NullValue)
		return nil
	}
	p.open(ctx)
	var none A
	stored := state.Borrow(p.since)
	some := stored != nil
	if !some {
		stored = &none
	}
	known := some || p.merge != nil && state.Borrow(p.total) != nil
	if p.guard == nil {
		return p.added(ctx, r, p.add(*stored, r.Value, r.Time.UnixMilli(), some), known)
	}
	key, err := p.keys.Append(nil, r.Key)
	if err != nil {
		return fmt.Errorf("cannot encode the key: %w", err)
	}
	c, row := ctx.call.Context, string(key)
	since, failed := p.guard.Add(c, row, stored, p.add, r.Value, some), true
	defer func() {
		if failed { // in merge
			p.guard.Undo(c, row, stored)
		}
	}()
	err = p.added(ctx, r, since, known)
	failed = err != nil
	return err
}

// open creates the guard at the first call, when the error policy is known.
func (p *early[K, V, A]) open(ctx *Context[A]) {
	if p.opened {
		return
	}
	p.opened = true
	if deepcopy.ForStored[A](p.values) != nil { // the processor itself copies the input for retries
		p.guard = operator.NewGuard[V](ctx.where.Policy, p.values, false)
		ctx.call.OnFlush = p.guard.Reset
	}
}

// added stores the aggregate that includes r, and emits it if a result is due.
func (p *early[K, V, A]) added(ctx *Context[A], r Record[K, V], since A, known bool) error {
	at, _ := borrow(p.course)
	if ms := r.Time.UnixMilli(); !known || ms >= at.Last {
		at.Last, at.Headers = ms, r.Headers
	}
	at.Records, at.Changed = at.Records+1, true
	if at.Records == p.records {
		at.Records = 0
		return p.emit(ctx, since, at)
	}
	if !at.Ends {
		p.end.Set(endOfRuns)
		at.Ends = true
	}
	if p.period > 0 && !at.Ticks {
		p.tick.Set(p.next(ctx, r.Time))
		at.Ticks = true
	}
	state.Adopt(p.since, since)
	state.Adopt(p.course, at)
	return nil
}

// next is when the period is over in which a record is.
func (p *early[K, V, A]) next(ctx *Context[A], from time.Time) time.Time {
	if w := ctx.Watermark(); w.After(from) {
		from = w
	}
	ms, period := from.UnixMilli(), p.period.Milliseconds()
	return time.UnixMilli(ms - (ms%period+period)%period + period)
}

// emit sends a result: what has come since the last one, with what came before where
// that is kept apart.
func (p *early[K, V, A]) emit(ctx *Context[A], total A, at course) error {
	if p.merge != nil {
		if before, some := borrow(p.total); some {
			total = p.merge(p.guard.Writable(before), p.guard.Writable(total))
		}
		p.since.Clear()
	}
	if p.afresh {
		ctx.Emit(total)
		p.total.Clear()
		p.course.Clear()
		p.tick.Cancel()
		p.end.Cancel()
		return nil
	}
	ctx.Emit(total)
	at.Changed = false
	state.Adopt(p.total, total)
	state.Adopt(p.course, at)
	return nil
}

// ring is called when a period is over.
func (p *early[K, V, A]) ring(ctx *Context[A], _ K, _ time.Time) error {
	at, _ := borrow(p.course)
	at.Ticks = false
	return p.timed(ctx, at)
}

// finish is called at the end of a bounded run.
func (p *early[K, V, A]) finish(ctx *Context[A], _ K, _ time.Time) error {
	at, _ := borrow(p.course)
	at.Ends = false
	return p.timed(ctx, at)
}

// timed sends a result if there is news. At the end of a bounded run no time has
// come for it: it has that of the latest record, as an update of a table has.
func (p *early[K, V, A]) timed(ctx *Context[A], at course) error {
	p.open(ctx)
	since, some := borrow(p.since)
	if !some && p.merge == nil { // the key was forgotten
		p.course.Clear()
		return nil
	}
	if !at.Changed {
		state.Adopt(p.course, at)
		return nil
	}
	if ctx.call.Watermark == math.MaxInt64 {
		c := ctx.call.Context
		ctx.call.Time, c.Carried = at.Last, min(c.Carried, at.Last)
	}
	ctx.SetHeaders(at.Headers)
	return p.emit(ctx, since, at)
}
