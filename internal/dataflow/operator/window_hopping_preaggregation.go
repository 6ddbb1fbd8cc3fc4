package operator

import (
	"errors"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// sliced aggregates hopping windows by non-overlapping slices, so a record costs one fold instead of one per window. It
// requires a mergeable aggregate and emits only final results.
type sliced[K, V, A any] struct {
	base[K, V, A]
	closing
	store            *store.Slices[A]
	fixed            windowdef.Fixed
	reportedDeadline int64 // earliest deadline reported to the task
}

// Sliced creates a task's operator that aggregates hopping windows by slices.
func Sliced[K, V, A any](t *flow.Env, s Spec[K, V, A], w windowdef.Fixed) (flow.Push[K, V], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	rows, err := store.OpenSlices(part, log, s.Value, w, s.Fold.Zero, mergeStored(t, s), progress)
	if err != nil {
		return nil, err
	}
	op := &sliced[K, V, A]{base: base[K, V, A]{Spec: s}, closing: closing{rows}, store: rows, fixed: w}
	op.reportedDeadline = rows.Deadline()
	op.initGuard()
	t.Register(op)
	push := op.push
	op.acceptPartials(t, push)
	return push, nil
}

// mergeStored is Merge for a second argument that stays in the store.
func mergeStored[K, V, A any](t *flow.Env, s Spec[K, V, A]) func(a, b A) A {
	return timedMerge(t, s.Node, onCopies(s.Fold.Merge, nil, deepcopy.ForStored[A](s.Value)))
}

// timedMerge adds stopwatch timing to a merge function that the store calls directly.
func timedMerge[A any](t *flow.Env, node int32, merge func(a, b A) A) func(a, b A) A {
	return func(a, b A) A {
		if t.Watch != nil {
			defer t.Watch.Time(node)()
		}
		return merge(a, b)
	}
}

func (op *sliced[K, V, A]) push(c *flow.Context, k K, v V) {
	key, ok := op.requireKeyAndValue(c, k)
	if !ok {
		return
	}
	// Windows close in order, so a late record misses its earliest ones.
	start, missed, closed := op.fixed.First(c.Time), int64(0), max(c.Carried, op.fired(c))
	for start <= c.Time && (op.fixed.Late(start, closed) || op.store.Closed(start)) {
		dropFromClosedWindow(c, op.Spec.Node)
		start = op.fixed.Next(start)
		missed++
	}
	if start > c.Time {
		if missAllWindows(c, op.Spec.Node, op.Late != nil) {
			op.Late(c, k, v)
		}
		return
	}
	r, existed, err := op.store.Add(c.Time, missed, key)
	if err != nil {
		c.Fail(err)
		return
	}
	if !op.add(c, r, v, existed) {
		if !existed {
			op.store.Forget(r)
		}
		return
	}
	if missed > 0 {
		c.Return(op.Spec.Node, flow.Late, flow.PartlyLate)
	}
	op.updateMetadata(r, c, existed)
	op.store.Touch(r)
	if d := op.fixed.ClosesAt(start); d < op.reportedDeadline {
		op.reportedDeadline = d
		c.Env.LowerDeadline(int(op.Spec.Node), d)
	}
}

// Fire implements flow.Stateful: it closes windows.
func (op *sliced[K, V, A]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	more, err := op.store.Close(watermark, limit, func(r *store.Row[A]) error {
		failure, err := computeResult(c, op.Policy, func() error { return op.store.Complete(r) })
		if err != nil {
			return err
		}
		return op.emitFinal(c, op.store.Key(r), r, window.Millis(r.Start, op.fixed.EndOf(r.Start)), failure)
	})
	op.reportedDeadline = op.store.Deadline()
	return more, err
}

// Flush implements flow.Stateful.
func (op *sliced[K, V, A]) Flush(_ *flow.Context, commit, _ int64) error {
	op.guard.Reset()
	return op.store.Flush(commit, func(r *store.Row[A]) error {
		r.Headers = op.intern(r.Headers)
		return nil
	})
}

// Resume implements flow.Stateful.
func (op *sliced[K, V, A]) Resume() int64 { return op.resumeAt(op.fixed.ClosesAt) }

// Each implements flow.Stateful. It omits windows that fail.
func (op *sliced[K, V, A]) Each(f func(key any, w window.Span, value any) bool) error {
	all := func(f func(key string, r *store.Row[A]) bool) error {
		var failure, failed error
		err := op.store.All(func(key string, r *store.Row[A]) bool {
			failure, failed = recovering(func() error { return op.store.Complete(r) })
			return failed == nil && (failure != nil || f(key, r))
		})
		return errors.Join(err, failed)
	}
	return op.each(all, f, func(r *store.Row[A]) window.Span { return window.Millis(r.Start, op.fixed.EndOf(r.Start)) })
}
