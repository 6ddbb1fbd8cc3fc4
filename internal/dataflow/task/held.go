package task

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// mostHeld is how many records and watermarks an operator may hold back. It limits
// its records itself, and not the watermarks that records bring which pass it by.
const mostHeld = 100_000

// linkHolders finds the operators that hold records back, and those that time
// reaches through them.
func (t *Task) linkHolders(byNode map[int]*op) {
	t.setAside()
	for _, o := range t.ops {
		if o.holder, _ = o.Stateful.(flow.Holder); o.holder == nil {
			continue
		}
		t.holds = append(t.holds, o)
		reached := t.sub.Reached(o.node, func(n *graph.Node) bool { return n.HoldsBack && n != o.node })
		for _, below := range t.ops {
			if below != o && reached[below.node.ID] != nil {
				o.below = append(o.below, below)
			}
		}
	}
	t.flow.OnPass(func(node int, watermark int64) { t.passed(byNode[node], watermark) })
	for _, in := range t.inputs {
		for _, up := range t.sub.FlushFirst[in.node] {
			in.first = append(in.first, byNode[up])
		}
	}
}

// settle lets operators send on what they hold back, if an input's next record
// could overtake it.
func (t *Task) settle(in *Input) error {
	for _, o := range t.holds {
		if o.holder.Held() > mostHeld || o.holder.Held() > 0 && slices.Contains(in.first, o) {
			if err := o.Flush(&t.ctx, t.interval, t.merge.Watermark()); err != nil {
				return err
			}
		}
	}
	return nil
}

// settleDue lets operators send on what they hold back before anything is closed
// that it could lead to, or that it must come before.
func (t *Task) settleDue(watermark int64) error {
	for _, o := range t.ops {
		if !dueAt(o.Deadline(), o.watermark()) {
			continue
		}
		for _, up := range o.first {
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

// wait lets a watermark, up to which everything has been closed, wait behind the
// records that are held back: what they lead to is due between them, as if they
// had not waited. ctx.Fired is still the one before.
func (t *Task) wait(watermark int64) {
	holds := func(o *op) bool { return o.holder != nil && o.holder.Held() > 0 }
	for _, o := range t.holds {
		if holds(o) && !slices.ContainsFunc(o.first, holds) { // else it comes down from there
			o.holder.Wait(&t.ctx, watermark)
		}
	}
}

// passed closes what is due below an operator that a watermark has passed.
func (t *Task) passed(h *op, watermark int64) {
	for _, o := range h.below {
		at := flow.Behind(watermark, o.hold)
		switch {
		case t.ctx.Err != nil:
			return
		case o.holder != nil && o.holder.Held() > 0:
			o.holder.Wait(&t.ctx, watermark)
		case o.holder != nil:
			t.passed(o, watermark)
		case dueAt(o.Deadline(), at):
			if err := t.closeBelow(h, o, at); err != nil {
				t.ctx.Fail(err)
			}
		}
	}
}

// closeBelow closes all that is due at an operator below h.
func (t *Task) closeBelow(h, o *op, watermark int64) error {
	for _, up := range o.first {
		if up != h && up.holder == nil && !slices.Contains(h.first, up) {
			if err := up.Flush(&t.ctx, t.interval, watermark); err != nil {
				return err
			}
		}
	}
	t.acted = true
	for more := true; more; {
		var err error
		if more, err = t.outcome(o.Fire(&t.ctx, watermark, math.MaxInt)); err != nil {
			return err
		}
	}
	t.findDeadline()
	return nil
}
