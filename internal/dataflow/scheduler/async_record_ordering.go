package scheduler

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
func (s *Scheduler) linkHolders() {
	for _, o := range s.ops {
		if o.holder, _ = o.Stateful.(flow.Holder); o.holder == nil {
			continue
		}
		s.buffering = append(s.buffering, o)
		reached := s.sub.Reached(o.node, func(n *graph.Node) bool { return n.Buffers() && n != o.node })
		for _, below := range s.ops {
			if below != o && reached[below.node.ID] != nil {
				o.downstream = append(o.downstream, below)
			}
		}
	}
	s.env.OnPass(func(node int, watermark int64) { s.propagateWatermark(s.byNode[node], watermark, watermark) })
	for _, in := range s.inputs {
		for _, up := range s.sub.FlushFirst[in.node.ID] {
			in.flushFirst = append(in.flushFirst, s.byNode[up])
		}
	}
}

// Buffers reports whether an operator, such as MapAsync, can hold records that will set deadlines.
func (s *Scheduler) Buffers() bool { return len(s.buffering) > 0 }

// mustFollow reports whether the output of a source or store must follow the records that h holds.
func (s *Scheduler) mustFollow(node int, flushFirst []*Operator, h *Operator) bool {
	return slices.Contains(flushFirst, h) || s.cfg.Reader.KeepsOrder() && slices.Contains(s.sub.Overtakes[node], h.node)
}

// DrainBeforeRecord flushes buffering operators that are over the limit, or whose records the next record of input i could
// overtake.
func (s *Scheduler) DrainBeforeRecord(i int) error {
	for _, o := range s.buffering {
		in := s.inputs[i]
		if o.holder.Held() > maxBuffered || o.holder.Held() > 0 && s.mustFollow(in.node.ID, in.flushFirst, o) {
			if err := o.Flush(s.ctx, s.interval, s.merge.Watermark()); err != nil {
				return err
			}
		}
	}
	return nil
}

// drainBeforeFire flushes buffering operators whose output must precede a window or timer that is due.
func (s *Scheduler) drainBeforeFire(watermark int64) error {
	for _, o := range s.ops {
		if at, due := o.closingAt(s.steps.current); !due || !dueAt(o.Deadline(), at) {
			continue
		}
		for _, up := range s.buffering {
			if !s.mustFollow(o.node.ID, o.flushFirst, up) {
				continue
			}
			if err := up.Flush(s.ctx, s.interval, watermark); err != nil {
				return err
			}
		}
	}
	return nil
}

// queueWatermark queues a fully fired watermark after the buffered records, so that the windows and timers they create
// fire at the same point as without buffering. ctx.Fired must still hold the previous watermark.
func (s *Scheduler) queueWatermark(watermark int64) {
	hasBuffered := func(o *Operator) bool { return o.holder != nil && o.holder.Held() > 0 }
	for _, o := range s.buffering {
		if hasBuffered(o) && !slices.ContainsFunc(o.flushFirst, hasBuffered) { // otherwise the earlier holder forwards the watermark
			o.holder.Wait(s.ctx, min(watermark, o.limit.fired()))
		}
	}
}

// propagateWatermark fires the operators downstream of h after h has released a watermark, on the way to horizon. It takes the
// steps that the task would have taken if h had not held their records.
func (s *Scheduler) propagateWatermark(h *Operator, watermark, horizon int64) {
	for s.steps.enabled() && watermark != math.MaxInt64 && s.ctx.Err == nil {
		d := s.nextDeadlineBelow(h)
		if d > watermark {
			break
		}
		if before := flow.Behind(d, 1); before > s.ctx.Fired {
			s.passWatermark(h, before, horizon)
			s.ctx.Fired = before
		}
		s.passWatermark(h, min(max(d, s.ctx.Fired), watermark), horizon)
	}
	s.passWatermark(h, watermark, horizon)
}

// nextDeadlineBelow returns the task watermark of the earliest result downstream of h, or MaxInt64.
func (s *Scheduler) nextDeadlineBelow(h *Operator) int64 {
	d := int64(math.MaxInt64)
	for _, o := range s.steps.emitters {
		if next := o.nextResult(); next <= o.limit.current() && slices.Contains(h.downstream, o) {
			d = min(d, next)
		}
	}
	return d
}

// passWatermark is one step of propagateWatermark.
func (s *Scheduler) passWatermark(h *Operator, watermark, horizon int64) {
	for _, o := range h.downstream {
		watermark := min(watermark, o.limit.current())
		at := flow.Behind(watermark, o.delay)
		switch {
		case s.ctx.Err != nil:
			return
		case o.holder != nil && o.holder.Held() > 0:
			o.holder.Wait(s.ctx, watermark)
		case o.holder != nil:
			s.propagateWatermark(o, watermark, horizon)
		case dueAt(o.Deadline(), at):
			if err := s.fireDownstream(h, o, at, horizon); err != nil {
				s.ctx.Fail(err)
			}
		}
	}
}

// fireDownstream fires all due windows and timers of o, which is downstream of h.
func (s *Scheduler) fireDownstream(h, o *Operator, watermark, horizon int64) error {
	for _, up := range o.flushFirst {
		if up != h && up.holder == nil && !slices.Contains(h.flushFirst, up) {
			if err := up.Flush(s.ctx, s.interval, watermark); err != nil {
				return err
			}
		}
	}
	watermark = min(watermark, flow.Behind(o.limit.current(), o.delay)) // the flush may have added pending calls
	horizon = flow.Behind(min(horizon, o.limit.current()), o.delay)
	for more := true; more; {
		var err error
		if more, err = s.fireOperator(o, watermark, horizon, math.MaxInt); err != nil {
			return err
		}
	}
	s.findDeadline()
	return nil
}
