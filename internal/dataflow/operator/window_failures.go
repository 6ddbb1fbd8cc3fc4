package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// Sliding, cumulative and pre-aggregated hopping windows store parts, and call user functions to combine them into a result. That can
// fail although each record was accepted, for example if a sum overflows. No single record is at fault, so the window fails:
//
//   - It has no final result. The error policy applies once, when the window closes.
//   - Its updates are tombstones, and are not counted. The number of updates depends on commit timing, but the last one does not.
//   - Its parts are unchanged, so windows that contain only some of them still have exact results.
//
// A policy that stops the task does so at the first failure, even of an update.

// computeResult calls f, which combines the parts of a window, with the retries of the policy. failure is the panic of the last attempt,
// and err is an error that fails the task. f must leave the parts unchanged. If c is nil, there is one attempt.
func computeResult(c *flow.Context, p *flow.Policy, f func() error) (failure, err error) {
	for attempt := 1; ; attempt++ {
		if failure, err = recovering(f); failure == nil || c == nil || attempt > p.Retry || flow.IsPermanent(failure) {
			return failure, err
		}
		if err := c.Env.Sleep(p.Delay(attempt, c.JitterSeed()).Milliseconds()); err != nil {
			return nil, err
		}
	}
}

func recovering(f func() error) (failure, err error) {
	defer func() {
		if p := recover(); p != nil {
			failure = flow.Recovered(p)
		}
	}()
	return nil, f()
}

// rejectWindow applies the error policy to a window that has failed.
func (b *base[K, V, A]) rejectWindow[_ onDemand](c *flow.Context, key string, w window.Span, failure error) error {
	err := windowError(c, b.Policy, key, w, failure)
	return rejectResult(c, b.Policy, b.Spec.Node, key, w.EndMs()-1, w, flow.Failed, err, b.Policy.Retry+1)
}

func windowError(c *flow.Context, p *flow.Policy, key string, w window.Span, failure error) error {
	err := fmt.Errorf("a function of the aggregation failed while merging partial results, so there is no result for "+
		"window %v of key %s: %w", w, flow.Text(flow.View(key)), failure)
	if p.Action != flow.Stop {
		return err
	}
	return fmt.Errorf("%w"+remedy.List(
		"correct the function",
		"handle such windows with "+remedy.OperatorPolicy.In(c.Env.Language),
	), err)
}

// emitUpdate emits r as an update of window w, or a tombstone if the window has failed.
func (b *base[K, V, A]) emitUpdate[_ onDemand](
	c *flow.Context, key string, r *store.Row[A], w window.Span, watermark int64, failure error,
) error {
	if failure != nil && b.Policy.Action == flow.Stop {
		return b.rejectWindow(c, key, w, failure)
	}
	r.Headers = b.intern(r.Headers)
	return b.emit(c, b.Updates, key, r, r.Time, min(watermark, r.Time), w, failure != nil)
}

// emitFinal emits r as the final result of window w, or applies the error policy if the window has failed.
func (b *base[K, V, A]) emitFinal[_ onDemand](c *flow.Context, key string, r *store.Row[A], w window.Span, failure error) error {
	switch {
	case failure != nil:
		return b.rejectWindow(c, key, w, failure)
	case b.Final == nil:
		return nil
	}
	return b.emit(c, b.Final, key, r, w.EndMs()-1, w.EndMs()-1, w, false)
}
