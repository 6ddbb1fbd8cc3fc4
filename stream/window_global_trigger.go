package stream

import (
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// triggerProcessor implements the aggregations of a Forever (global) window. Each task has its own.
type triggerProcessor[K, V, A any] struct {
	add     func(a A, v V, ms int64, existed bool) A
	merge   func(before, delta A) A // nil unless the delta is stored separately from the total
	records int
	period  time.Duration
	afresh  bool

	total, delta *state.Value[A] // delta covers the records since the last result; it aliases total if merge is nil
	trigger      *state.Value[triggerState]
	tick, end    *Timer

	keys   serde.Serde[K]
	values serde.Serde[A]
	guard  *operator.Guard[V, A] // rolls back delta when a user function fails
	opened bool
}

// triggerState is the per-key state of the triggers. The tags are part of the stored format and must not change.
type triggerState struct {
	Records int     `msgpack:"Records"` // records since the count trigger last fired
	Last    int64   `msgpack:"Last"`    // latest event time, in Unix milliseconds
	Changed bool    `msgpack:"Changed"` // the aggregate changed since the last result
	Ticks   bool    `msgpack:"Ticks"`   // the periodic timer is set
	Ends    bool    `msgpack:"Ends"`    // the end-of-run timer is set
	Headers Headers `msgpack:"Headers"`
}

// endOfRun is an event time that the watermark reaches only at the end of a bounded run.
var endOfRun = time.UnixMilli(math.MaxInt64 / 2)

// Process implements Processor.
func (p *triggerProcessor[K, V, A]) Process(ctx *Context[A], r Record[K, V]) error {
	if r.Deleted {
		ctx.call.Context.Drop(int32(ctx.call.node.ID), flow.NullValue)
		return nil
	}
	p.open(ctx)
	var none A
	stored := store.Borrow((*store.Value[A])(p.delta))
	found := stored != nil
	if !found {
		stored = &none
	}
	known := found || p.merge != nil && store.Borrow((*store.Value[A])(p.total)) != nil
	if p.guard == nil {
		return p.storeAndTrigger(ctx, r, p.add(*stored, r.Value, r.Time.UnixMilli(), found), known)
	}
	key, err := p.keys.Append(nil, r.Key)
	if err != nil {
		return fmt.Errorf("cannot encode the key: %w", err)
	}
	c, row := ctx.call.Context, string(key)
	delta, failed := p.guard.Add(c, row, stored, p.add, r.Value, found), true
	defer func() {
		if failed { // merge failed
			p.guard.Undo(c, row, stored)
		}
	}()
	err = p.storeAndTrigger(ctx, r, delta, known)
	failed = err != nil
	return err
}

// open creates the guard at the first call, when the error policy is known.
func (p *triggerProcessor[K, V, A]) open(ctx *Context[A]) {
	if p.opened {
		return
	}
	p.opened = true
	if deepcopy.ForStored[A](p.values) != nil { // the processor itself copies the input for retries
		p.guard = operator.NewGuard[V](ctx.call.node.Policy, p.values, false)
		ctx.call.OnFlush = p.guard.Reset
	}
}

// storeAndTrigger stores the aggregate that includes r, and emits it if the count trigger fires.
func (p *triggerProcessor[K, V, A]) storeAndTrigger(ctx *Context[A], r Record[K, V], delta A, known bool) error {
	st, _ := borrow(p.trigger)
	if ms := r.Time.UnixMilli(); !known || ms >= st.Last {
		st.Last, st.Headers = ms, r.Headers
	}
	st.Records, st.Changed = st.Records+1, true
	if st.Records == p.records {
		st.Records = 0
		return p.emit(ctx, p.merged(delta), st)
	}
	if !st.Ends {
		p.end.Set(endOfRun)
		st.Ends = true
	}
	if p.period > 0 && !st.Ticks {
		p.tick.Set(p.nextTick(ctx, r.Time))
		st.Ticks = true
	}
	adopt(p.delta, delta)
	adopt(p.trigger, st)
	return nil
}

// nextTick returns the first multiple of the period after both from and the watermark.
func (p *triggerProcessor[K, V, A]) nextTick(ctx *Context[A], from time.Time) time.Time {
	if w := ctx.Watermark(); w.After(from) {
		from = w
	}
	ms, period := from.UnixMilli(), p.period.Milliseconds()
	return time.UnixMilli(ms - (ms%period+period)%period + period)
}

// merged returns the total that includes delta. It changes neither that nor the stored total.
func (p *triggerProcessor[K, V, A]) merged(delta A) A {
	if p.merge != nil {
		if before, found := borrow(p.total); found {
			return p.merge(p.guard.Writable(before), p.guard.Writable(delta))
		}
	}
	return delta
}

// emit sends a result downstream, and stores it as the total.
func (p *triggerProcessor[K, V, A]) emit(ctx *Context[A], total A, st triggerState) error {
	if p.merge != nil {
		p.delta.Clear()
	}
	if p.afresh {
		ctx.Emit(total)
		p.total.Clear()
		p.trigger.Clear()
		p.tick.Cancel()
		p.end.Cancel()
		return nil
	}
	ctx.Emit(total)
	st.Changed = false
	adopt(p.total, total)
	adopt(p.trigger, st)
	return nil
}

// onTick is the callback of the periodic timer.
func (p *triggerProcessor[K, V, A]) onTick(ctx *Context[A], _ K, _ time.Time) error {
	st, _ := borrow(p.trigger)
	st.Ticks = false
	return p.emitIfChanged(ctx, st)
}

// onEndOfRun is the timer callback for the end of a bounded run.
func (p *triggerProcessor[K, V, A]) onEndOfRun(ctx *Context[A], _ K, _ time.Time) error {
	st, _ := borrow(p.trigger)
	st.Ends = false
	return p.emitIfChanged(ctx, st)
}

// emitIfChanged emits the aggregate if it changed since the last result. At the end of a bounded run the timer's time
// is meaningless, so the result gets the timestamp of the latest record, like a table update.
func (p *triggerProcessor[K, V, A]) emitIfChanged(ctx *Context[A], st triggerState) error {
	p.open(ctx)
	delta, found := borrow(p.delta)
	if !found && p.merge == nil { // the aggregate has expired
		p.trigger.Clear()
		return nil
	}
	if !st.Changed {
		adopt(p.trigger, st)
		return nil
	}
	if ctx.call.Watermark == math.MaxInt64 {
		c := ctx.call.Context
		ctx.call.Time, c.Carried = st.Last, min(c.Carried, st.Last)
	}
	ctx.SetHeaders(st.Headers)
	// If the callback itself failed, st would be rolled back although the timer has fired, and no later record would set it again.
	total := delta
	if p.merge != nil && !ctx.call.Context.Try(ctx.call.node.Policy, int32(ctx.call.node.ID), func() error {
		total = p.merged(delta)
		return nil
	}) {
		adopt(p.trigger, st)
		return nil
	}
	return p.emit(ctx, total, st)
}
