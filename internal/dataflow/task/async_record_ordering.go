package task

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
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
	t.flow.OnPass(func(node int, watermark int64) { t.propagateWatermark(byNode[node], watermark) })
	for _, in := range t.inputs {
		for _, up := range t.sub.FlushFirst[in.node] {
			in.flushFirst = append(in.flushFirst, byNode[up])
		}
	}
}

// drainBeforeRecord flushes buffering operators that are over the limit, or whose records the input's next record could
// overtake.
func (t *Task) drainBeforeRecord(in *Input) error {
	for _, o := range t.buffering {
		if o.holder.Held() > maxBuffered || o.holder.Held() > 0 && slices.Contains(in.flushFirst, o) {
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
		if !dueAt(o.Deadline(), o.watermark()) {
			continue
		}
		for _, up := range o.flushFirst {
			if up.holder == nil {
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

// propagateWatermark fires the operators downstream of h after h has released a watermark.
func (t *Task) propagateWatermark(h *op, watermark int64) {
	for _, o := range h.downstream {
		watermark := min(watermark, o.limit.current())
		at := flow.Behind(watermark, o.delay)
		switch {
		case t.ctx.Err != nil:
			return
		case o.holder != nil && o.holder.Held() > 0:
			o.holder.Wait(&t.ctx, watermark)
		case o.holder != nil:
			t.propagateWatermark(o, watermark)
		case dueAt(o.Deadline(), at):
			if err := t.fireDownstream(h, o, at); err != nil {
				t.ctx.Fail(err)
			}
		}
	}
}

// fireDownstream fires all due windows and timers of o, which is downstream of h.
func (t *Task) fireDownstream(h, o *op, watermark int64) error {
	for _, up := range o.flushFirst {
		if up != h && up.holder == nil && !slices.Contains(h.flushFirst, up) {
			if err := up.Flush(&t.ctx, t.interval, watermark); err != nil {
				return err
			}
		}
	}
	watermark = min(watermark, flow.Behind(o.limit.current(), o.delay)) // the flush may have added pending calls
	t.mustCommit = true
	for more := true; more; {
		var err error
		if more, err = t.fireResult(o.Fire(&t.ctx, watermark, math.MaxInt)); err != nil {
			return err
		}
	}
	t.findDeadline()
	return nil
}
