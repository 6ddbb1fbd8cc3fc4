package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// windowed aggregates by key and tumbling or hopping window.
type windowed[K, V, A any] struct {
	base[K, V, A]
	closing
	store            *store.Window[A]
	fixed            windowdef.Fixed
	reportedDeadline int64 // earliest deadline reported to the task

	copyValue deepcopy.Func[V]  // for records in several windows
	staged    []stagedWindow[A] // scratch
}

// A stagedWindow is a result that is stored only if the record succeeds in all of its windows.
type stagedWindow[A any] struct {
	row     *store.Row[A]
	value   A
	existed bool
}

// Windowed creates a task's operator for a tumbling or hopping window aggregation.
func Windowed[K, V, A any](t *flow.Env, s Spec[K, V, A], w windowdef.Fixed) (flow.Push[K, V], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	store, err := store.OpenWindow(part, log, s.Value, w, progress)
	if err != nil {
		return nil, err
	}
	op := &windowed[K, V, A]{base: base[K, V, A]{Spec: s}, closing: closing{store}, store: store, fixed: w}
	op.reportedDeadline = store.Deadline()
	t.StoreMarks(op.Node(), fixedMarks(store, w))
	t.Provide(op.Node(), fixedView(store, w, op.expiryWatermark))
	if op.initGuard(); !s.Fold.IgnoresValue {
		op.copyValue = ArgumentCopier[V]()
	}
	t.Register(op)
	push := op.push
	op.acceptPartials(t, push)
	return push, nil
}

func (op *windowed[K, V, A]) push(c *flow.Context, k K, v V) {
	key, ok := op.requireKeyAndValue(c, k)
	if !ok {
		return
	}
	if op.Changes != nil && c.Replays(op.Spec.Node) {
		op.replay(c, k, key)
		return
	}
	accepted, missed, fired := false, false, op.fired(c)
	for next := op.fixed.First(c.Time); next <= c.Time; {
		start := next
		next = op.fixed.Next(start)
		if op.fixed.Late(start, c.Carried) || op.store.Closed(start) || op.fixed.Late(start, fired) {
			dropFromClosedWindow(c, op.Spec.Node)
			missed = true
			continue
		}
		accepted = true
		own := v
		if op.copyValue != nil && next <= c.Time {
			own = op.copyValue.Of(v)
		}
		if !op.fold(c, start, k, key, own) {
			op.rollBack(c)
			return
		}
	}
	if len(op.staged) > 0 {
		for _, w := range op.staged {
			op.apply(c, k, key, w.row, w.value, w.existed)
		}
		clear(op.staged)
		op.staged = op.staged[:0]
	}
	if accepted && missed {
		c.Return(op.Spec.Node, flow.Late, flow.PartlyLate)
	}
	if !accepted && missAllWindows(c, op.Spec.Node, op.Late != nil) {
		op.Late(c, k, v)
	}
}

// fold folds a value into one window.
func (op *windowed[K, V, A]) fold(c *flow.Context, start int64, k K, key []byte, v V) bool {
	r, existed, err := op.store.Upsert(start, key)
	if err != nil {
		c.Fail(err)
		return false
	}
	if op.unguarded(c) {
		c.Operator = op.Spec.Node
		op.apply(c, k, key, r, op.Fold.Add(r.Value, v, c.Time, existed), existed)
		return c.Err == nil
	}
	a, ok := op.tryAdd(c, r, v, existed)
	switch {
	case !ok:
		if !existed {
			op.store.Forget(r)
		}
	case survivesFailure(op.Policy) && !op.Fold.IgnoresValue:
		op.staged = append(op.staged, stagedWindow[A]{r, a, existed})
	default:
		op.apply(c, k, key, r, a, existed)
	}
	return ok && c.Err == nil
}

// rollBack removes a failed record from the windows in which it had succeeded.
func (op *windowed[K, V, A]) rollBack(c *flow.Context) {
	for _, w := range op.staged {
		if w.existed {
			op.guard.Undo(c, w.row.Key(), &w.row.Value)
		} else {
			op.store.Forget(w.row)
		}
	}
	clear(op.staged)
	op.staged = op.staged[:0]
}

// apply stores the new aggregate of a window and reports the change.
func (op *windowed[K, V, A]) apply(c *flow.Context, k K, key []byte, r *store.Row[A], a A, existed bool) {
	var old Entry[A]
	if existed && op.Changes != nil {
		old = entryOf(r)
	}
	start := r.Start
	r.Value = a
	op.updateMetadata(r, c, existed)
	op.store.Touch(r)
	if d := op.fixed.ClosesAt(start); d < op.reportedDeadline {
		op.reportedDeadline = d
		c.Env.LowerDeadline(int(op.Spec.Node), d)
	}
	if op.Changes != nil && c.Err == nil {
		op.reportWindowChange(c, k, key, window.Millis(start, op.fixed.EndOf(start)), r.Time, Change[A]{old, entryOf(r)})
	}
}

// Fire implements flow.Stateful: it closes windows. If final results have no consumer, it skips reading and sorting the
// rows.
func (op *windowed[K, V, A]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	if op.Final == nil {
		err := op.store.Discard(watermark, func(r *store.Row[A]) error { return op.update(c, r, watermark) })
		op.reportedDeadline = op.store.Deadline()
		return false, err
	}
	more, err := op.store.Close(watermark, limit, func(r *store.Row[A]) error {
		if op.Updates != nil && op.store.IsDirty(r) {
			if err := op.update(c, r, watermark); err != nil {
				return err
			}
		}
		end := op.fixed.EndOf(r.Start)
		// The carried watermark is the close time minus 1 ms, less the grace period by which the output watermark lags.
		return op.emit(c, op.Final, op.store.Key(r), r, end-1, end-1, window.Millis(r.Start, end), false)
	})
	op.reportedDeadline = op.store.Deadline()
	return more, err
}

// Flush implements flow.Stateful.
func (op *windowed[K, V, A]) Flush(c *flow.Context, commit, watermark int64) error {
	op.guard.Reset()
	return op.store.Flush(commit, func(r *store.Row[A]) error { return op.update(c, r, watermark) })
}

func (op *windowed[K, V, A]) update(c *flow.Context, r *store.Row[A], watermark int64) error {
	r.Headers = op.intern(r.Headers)
	if op.Updates == nil {
		return nil
	}
	w := window.Millis(r.Start, op.fixed.EndOf(r.Start))
	return op.emit(c, op.Updates, op.store.Key(r), r, r.Time, min(watermark, r.Time), w, false)
}

// Resume implements flow.Stateful.
func (op *windowed[K, V, A]) Resume() int64 { return op.resumeAt(op.fixed.ClosesAt) }

// Each implements flow.Stateful.
func (op *windowed[K, V, A]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.each(op.store.All, f, func(r *store.Row[A]) window.Span { return window.Millis(r.Start, op.fixed.EndOf(r.Start)) })
}
