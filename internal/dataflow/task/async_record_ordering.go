package task

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// maxBuffered limits the records and watermarks queued in one operator. The operator bounds its own records, but
// records that bypass it can queue any number of watermarks.
const maxBuffered = 100_000

// linkHolders finds the buffering operators and the downstream operators that receive watermarks through them.
func (t *Task) linkHolders(byNode map[int]*op) {
	t.excludeLookupOnly()
	for _, o := range t.ops {
		if o.holder, _ = o.Stateful.(flow.Holder); o.holder == nil {
			continue
		}
		t.buffering = append(t.buffering, o)
		reached := t.sub.Reached(o.node, func(n *graph.Node) bool { return n.Buffers() && n != o.node })
		for _, below := range t.ops {
			if below != o && reached[below.node.ID] != nil {
				o.downstream = append(o.downstream, below)
			}
		}
	}
	t.flow.OnPass(func(node int, watermark int64) { t.propagateWatermark(byNode[node], watermark, watermark) })
	for _, in := range t.inputs {
		for _, up := range t.sub.FlushFirst[in.node] {
			in.flushFirst = append(in.flushFirst, byNode[up])
		}
	}
}

// mustFollow reports whether the output of a source or store must follow the records that h holds.
func (t *Task) mustFollow(node int, flushFirst []*op, h *op) bool {
	return slices.Contains(flushFirst, h) || t.order.format >= repartition.OrderedFormat && slices.Contains(t.sub.Overtakes[node], h.node)
}

// drainBeforeRecord flushes buffering operators that are over the limit, or whose records the input's next record could
// overtake.
func (t *Task) drainBeforeRecord(in *Input) error {
	for _, o := range t.buffering {
		if o.holder.Held() > maxBuffered || o.holder.Held() > 0 && t.mustFollow(in.node, in.flushFirst, o) {
			if err := o.Flush(&t.ctx, t.interval, t.merge.Watermark()); err != nil {
				return err
			}
		}
	}
	return nil
}

// drainBeforeFire flushes buffering operators whose output must precede a window or timer that is due.
func (t *Task) drainBeforeFire(watermark int64) error {
	for _, o := range t.ops {
		if at, due := o.closingAt(t.steps.current); !due || !dueAt(o.Deadline(), at) {
			continue
		}
		for _, up := range t.buffering {
			if !t.mustFollow(o.node.ID, o.flushFirst, up) {
				continue
			}
			if err := up.Flush(&t.ctx, t.interval, watermark); err != nil {
				return err
			}
		}
	}
	return nil
}

// queueWatermark queues a fully fired watermark after the buffered records, so that the windows and timers they create
// fire at the same point as without buffering. ctx.Fired must still hold the previous watermark.
func (t *Task) queueWatermark(watermark int64) {
	hasBuffered := func(o *op) bool { return o.holder != nil && o.holder.Held() > 0 }
	for _, o := range t.buffering {
		if hasBuffered(o) && !slices.ContainsFunc(o.flushFirst, hasBuffered) { // otherwise the earlier holder forwards the watermark
			o.holder.Wait(&t.ctx, min(watermark, o.limit.fired()))
		}
	}
}

// propagateWatermark fires the operators downstream of h after h has released a watermark, on the way to horizon. It takes the
// steps that the task would have taken if h had not held their records.
func (t *Task) propagateWatermark(h *op, watermark, horizon int64) {
	for t.steps.enabled() && watermark != math.MaxInt64 && t.ctx.Err == nil {
		d := t.nextDeadlineBelow(h)
		if d > watermark {
			break
		}
		if before := flow.Behind(d, 1); before > t.ctx.Fired {
			t.passWatermark(h, before, horizon)
			t.ctx.Fired = before
		}
		t.passWatermark(h, min(max(d, t.ctx.Fired), watermark), horizon)
	}
	t.passWatermark(h, watermark, horizon)
}

// nextDeadlineBelow returns the task watermark of the earliest result downstream of h, or MaxInt64.
func (t *Task) nextDeadlineBelow(h *op) int64 {
	d := int64(math.MaxInt64)
	for _, o := range t.steps.emitters {
		if next := o.nextResult(); next <= o.limit.current() && slices.Contains(h.downstream, o) {
			d = min(d, next)
		}
	}
	return d
}

// passWatermark is one step of propagateWatermark.
func (t *Task) passWatermark(h *op, watermark, horizon int64) {
	for _, o := range h.downstream {
		watermark := min(watermark, o.limit.current())
		at := flow.Behind(watermark, o.delay)
		switch {
		case t.ctx.Err != nil:
			return
		case o.holder != nil && o.holder.Held() > 0:
			o.holder.Wait(&t.ctx, watermark)
		case o.holder != nil:
			t.propagateWatermark(o, watermark, horizon)
		case dueAt(o.Deadline(), at):
			if err := t.fireDownstream(h, o, at, horizon); err != nil {
				t.ctx.Fail(err)
			}
		}
	}
}

// fireDownstream fires all due windows and timers of o, which is downstream of h.
func (t *Task) fireDownstream(h, o *op, watermark, horizon int64) error {
	for _, up := range o.flushFirst {
		if up != h && up.holder == nil && !slices.Contains(h.flushFirst, up) {
			if err := up.Flush(&t.ctx, t.interval, watermark); err != nil {
				return err
			}
		}
	}
	watermark = min(watermark, flow.Behind(o.limit.current(), o.delay)) // the flush may have added pending calls
	horizon = flow.Behind(min(horizon, o.limit.current()), o.delay)
	for more := true; more; {
		var err error
		if more, err = t.fireOperator(o, watermark, horizon, math.MaxInt); err != nil {
			return err
		}
	}
	t.findDeadline()
	return nil
}
