package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// windowed folds the values of every key and fixed window.
type windowed[K, V, A any] struct {
	base[K, V, A]
	closing
	store   *state.Window[A]
	fixed   window.Fixed
	nearest int64 // the earliest deadline that the task knows of

	copyValue deepcopy.Func[V]  // for records in several windows
	staged    []stagedWindow[A] // scratch
}

// A stagedWindow is a result that is stored only if the record succeeds in all of its windows.
type stagedWindow[A any] struct {
	row     *state.Row[A]
	value   A
	existed bool
}

// Windowed makes the operator for one task.
func Windowed[K, V, A any](t *flow.Task, s Spec[K, V, A], w window.Fixed) (flow.Push[K, V], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	store, err := state.OpenWindow(part, log, s.Value, w, progress)
	if err != nil {
		return nil, err
	}
	op := &windowed[K, V, A]{base: base[K, V, A]{Spec: s}, closing: closing{store}, store: store, fixed: w}
	op.nearest = store.Deadline()
	t.Provide(op.Node(), fixedView(store, w, op.now))
	if op.protect(); !s.Fold.IgnoresValue {
		op.copyValue = ArgumentCopier[V]()
	}
	t.Register(op)
	return op.push, nil
}

func (op *windowed[K, V, A]) push(c *flow.Context, k K, v V) {
	key, ok := op.valued(c, k)
	if !ok {
		return
	}
	took, fired := false, op.fired(c)
	for next := op.fixed.First(c.Time); next <= c.Time; {
		start := next
		next = op.fixed.Next(start)
		if op.fixed.Late(start, c.Carried) || op.store.Closed(start) || op.fixed.Late(start, fired) {
			c.Drop(op.Spec.Node, flow.Late)
			continue
		}
		took = true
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
	if !took && op.Late != nil {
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
func (op *windowed[K, V, A]) apply(c *flow.Context, k K, key []byte, r *state.Row[A], a A, existed bool) {
	var old Entry[A]
	if existed && op.Changes != nil {
		old = entryOf(r)
	}
	start := r.Start
	r.Value = a
	op.latest(r, c, existed)
	op.store.Touch(r)
	if d := op.fixed.ClosesAt(start); d < op.nearest {
		op.nearest = d
		c.Task.Lower(int(op.Spec.Node), d)
	}
	if op.Changes != nil && c.Err == nil {
		op.tell(c, k, key, window.Millis(start, op.fixed.EndOf(start)), r.Time, Change[A]{old, entryOf(r)})
	}
}

// Fire implements flow.Stateful: it closes windows. Where only updates are wanted
// it need not go through all their rows, nor sort them.
func (op *windowed[K, V, A]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	if op.Final == nil {
		err := op.store.Discard(watermark, func(r *state.Row[A]) error { return op.update(c, r, watermark) })
		op.nearest = op.store.Deadline()
		return false, err
	}
	more, err := op.store.Close(watermark, limit, func(r *state.Row[A]) error {
		if op.Updates != nil && op.store.IsDirty(r) {
			if err := op.update(c, r, watermark); err != nil {
				return err
			}
		}
		end := op.fixed.EndOf(r.Start)
		// The record carries the watermark that closed its window, less one, as
		// it is downstream of the operator, which holds grace back.
		return op.emit(c, op.Final, op.store.Key(r), r, end-1, end-1, window.Millis(r.Start, end), false)
	})
	op.nearest = op.store.Deadline()
	return more, err
}

// Flush implements flow.Stateful.
func (op *windowed[K, V, A]) Flush(c *flow.Context, commit, watermark int64) error {
	op.guard.Reset()
	return op.store.Flush(commit, func(r *state.Row[A]) error { return op.update(c, r, watermark) })
}

func (op *windowed[K, V, A]) update(c *flow.Context, r *state.Row[A], watermark int64) error {
	r.Headers = op.own(r.Headers)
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
	return op.each(op.store.All, f, func(r *state.Row[A]) window.Span { return window.Millis(r.Start, op.fixed.EndOf(r.Start)) })
}
