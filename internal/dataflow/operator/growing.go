package operator

import (
	"errors"
	"math"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// growing folds the values of every key and cumulative window. Each step has a row
// of what came to the windows there; when the window closes that ends with a step,
// what that comes to goes on into the next step. So a record costs one fold, and a
// window one more, however many steps there are.
type growing[K, V, P, A any] struct {
	base[K, V, A]
	closing
	store  *state.Window[P]
	window window.Growing
	steps  window.Fixed
	parts  steps[V, P, A]

	copy               deepcopy.Func[A] // of a result, which continues to grow
	copyStep           deepcopy.Func[P]
	guard              *Guard[V, P]
	addFirst, addLater AddFunc[V, P] // parts.add for the first open step and for the others

	changed map[whole]int64 // the first step of each in which anything changed, if anybody listens to updates
	order   []whole         // in which they did
	out     state.Row[A]    // the one that is emitted
	nearest int64           // the earliest deadline that the task knows of
}

// A whole is a key and the start of its windows.
type whole struct {
	start int64
	key   string
}

// steps say what is kept of a step, and what windows make of it.
type steps[V, P, A any] struct {
	value serde.Serde[P]
	// add folds a value of the event time ms. first says that all before the step is in p
	// already.
	add func(p P, v V, ms int64, existed, first bool) P
	// carry is what a step comes to with all that came before it, which it may change.
	carry func(before A, p P, existed bool) P
	// sum is what a step comes to, if all that came before it is in p. It may change p.
	sum func(p P) A
	// load completes a step whose values were moved into chunks; nil if steps buffer no values.
	load      func(*state.Window[P], *state.Row[P]) (P, error)
	hasChunks func(P) bool
}

// Growing makes the operator for one task, of an aggregate that can be merged.
func Growing[K, V, A any](t *flow.Task, s Spec[K, V, A], w window.Growing) (flow.Push[K, V], error) {
	merge := mergeStored(t, s)
	return openGrowing(t, s, w, steps[V, A, A]{
		value: s.Value,
		add:   func(a A, v V, ms int64, existed, _ bool) A { return s.Fold.Add(a, v, ms, existed) },
		carry: func(before, a A, existed bool) A {
			if !existed {
				return before
			}
			return merge(before, a)
		},
		sum: func(a A) A { return a },
	})
}

func openGrowing[K, V, P, A any](t *flow.Task, s Spec[K, V, A], w window.Growing, p steps[V, P, A]) (flow.Push[K, V], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	store, err := state.OpenWindow(part, log, p.value, w.Steps(), progress)
	if err != nil {
		return nil, err
	}
	op := &growing[K, V, P, A]{
		base: base[K, V, A]{Spec: s}, closing: closing{store}, store: store, window: w, steps: w.Steps(), parts: p,
		copy: deepcopy.ForStored[A](s.Value), copyStep: deepcopy.ForStored[P](p.value), changed: map[whole]int64{},
		addFirst: func(a P, v V, ms int64, existed bool) P { return p.add(a, v, ms, existed, true) },
		addLater: func(a P, v V, ms int64, existed bool) P { return p.add(a, v, ms, existed, false) },
	}
	if op.copy != nil || !s.Fold.IgnoresValue && retryCopier[V](s.Policy) != nil {
		op.guard = NewGuard[V](s.Policy, p.value, false)
	}
	op.nearest = store.Deadline()
	t.Register(op)
	return op.push, nil
}

func (op *growing[K, V, P, A]) push(c *flow.Context, k K, v V) {
	key, ok := op.valued(c, k)
	if !ok || op.parts.load != nil && rejectReserved(c, op.Policy, op.Spec.Node, key) {
		return
	}
	here := max(op.fired(c), op.store.Progress().Closed)
	step, begin := op.steps.First(c.Time), op.window.Start(c.Time)
	if closed := max(c.Carried, here); op.steps.Late(step, closed) { // at least the first window that holds it is closed
		c.Drop(op.Spec.Node, flow.Late)
		if step = op.firstOpen(begin, closed); op.window.Start(step) != begin {
			if op.Late != nil {
				op.Late(c, k, v)
			}
			return
		}
	}
	r, existed, err := op.store.Upsert(step, key)
	if err != nil {
		c.Fail(err)
		return
	}
	first := step == op.firstOpen(begin, here)
	if first && op.parts.hasChunks != nil && op.parts.hasChunks(r.Value) {
		op.guard.Forget(r.Key())
		if r.Value, err = op.loaded(r); err != nil {
			c.Fail(err)
			return
		}
	}
	p, ok := call(c, op.Policy, op.Spec.Node, func(v V) P {
		switch {
		case op.guard == nil:
			return op.parts.add(r.Value, v, c.Time, existed, first)
		case first:
			return op.guard.Add(c, r.Key(), &r.Value, op.addFirst, v, existed)
		}
		return op.guard.Add(c, r.Key(), &r.Value, op.addLater, v, existed)
	}, v)
	if !ok {
		if !existed {
			op.store.Forget(r)
		}
		return
	}
	if r.Value = p; !existed || c.Time > r.Time {
		r.Time = c.Time
	}
	if len(r.Headers)+len(c.Headers) > 0 {
		r.Headers = op.linked(r.Headers, c.Headers, existed)
	}
	op.store.Touch(r)
	op.note(whole{begin, op.store.Key(r)}, step)
	if d := op.steps.ClosesAt(step); d < op.nearest {
		op.nearest = d
		c.Task.Lower(int(op.Spec.Node), d)
	}
}

// firstOpen is the first step, of those from start on, whose window is open at a
// watermark.
func (op *growing[K, V, P, A]) firstOpen(start, watermark int64) int64 {
	if grace := op.window.GraceMs(); watermark > math.MinInt64+grace {
		return max(start, op.steps.First(watermark-grace))
	}
	return start
}

// note notes that windows have changed from a step on.
func (op *growing[K, V, P, A]) note(w whole, step int64) {
	if op.Updates == nil {
		return
	}
	before, some := op.changed[w]
	if !some {
		op.order = append(op.order, w)
	}
	if !some || step < before {
		op.changed[w] = step
	}
}

// Fire implements flow.Stateful: it closes windows.
func (op *growing[K, V, P, A]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	more, err := op.store.Close(watermark, limit, func(r *state.Row[P]) error {
		c.Operator = op.Spec.Node
		begin, key := op.window.Start(r.Start), op.store.Key(r)
		if op.isChunk(key) {
			return nil
		}
		if err := op.grow(r, false); err != nil {
			return err
		}
		next := op.steps.Next(r.Start)
		if op.window.Start(next) == begin {
			if err := op.goOn(next, key); err != nil {
				return err
			}
		}
		if from, some := op.changed[whole{begin, key}]; some && from <= r.Start {
			if err := op.update(c, key, r.Start, watermark); err != nil {
				return err
			}
		}
		if op.Final == nil {
			return nil
		}
		end := op.steps.EndOf(r.Start)
		return op.emit(c, op.Final, key, &op.out, end-1, end-1, window.Millis(begin, end), false)
	})
	op.nearest = op.store.Deadline()
	return more, err
}

// goOn lets what a window came to go on into the next step.
func (op *growing[K, V, P, A]) goOn(next int64, key string) error {
	before := op.copy.Of(op.out.Value)
	r, existed, err := op.store.Upsert(next, []byte(key))
	if err != nil {
		return err
	}
	if r.Value, err = op.loaded(r); err != nil {
		return err
	}
	r.Value = op.parts.carry(before, r.Value, existed)
	op.guard.Forget(r.Key())
	if !existed || op.out.Time > r.Time {
		r.Time, r.Headers = op.out.Time, op.out.Headers
	}
	op.store.Touch(r)
	return nil
}

// update tells of the window that ends with a step.
func (op *growing[K, V, P, A]) update(c *flow.Context, key string, step, watermark int64) error {
	op.out.Headers = op.own(op.out.Headers)
	w := window.Millis(op.window.Start(step), op.steps.EndOf(step))
	return op.emit(c, op.Updates, key, &op.out, op.out.Time, min(watermark, op.out.Time), w, false)
}

// Flush implements flow.Stateful.
func (op *growing[K, V, P, A]) Flush(c *flow.Context, commit, watermark int64) error {
	op.guard.Reset()
	for _, w := range op.order {
		from := op.changed[w]
		err := op.eachOf(w, func(step int64) error {
			if step < from {
				return nil
			}
			return op.update(c, w.key, step, watermark)
		})
		if err != nil {
			return err
		}
	}
	clear(op.changed)
	clear(op.order)
	op.order = op.order[:0]
	return op.store.Flush(commit, func(r *state.Row[P]) error {
		r.Headers = op.own(r.Headers)
		return nil
	})
}

// eachOf calls f with every step of a key whose window is open and holds anything.
// What the window comes to is in op.out.
func (op *growing[K, V, P, A]) eachOf(w whole, f func(step int64) error) error {
	some := false
	for step := op.firstOpen(w.start, op.store.Progress().Closed); op.window.Start(step) == w.start; step = op.steps.Next(step) {
		r, err := op.store.Get(step, []byte(w.key))
		if err != nil {
			return err
		}
		if r != nil {
			if err := op.grow(r, some); err != nil {
				return err
			}
			some = true
		}
		if some {
			if err := f(step); err != nil {
				return err
			}
		}
	}
	return nil
}

// grow adds a row to op.out, which holds what came before it if there was any. It
// changes neither the row nor what was emitted.
func (op *growing[K, V, P, A]) grow(r *state.Row[P], some bool) error {
	p, err := op.loaded(r)
	if err != nil {
		return err
	}
	if !some {
		if op.copy != nil {
			p = op.copyStep.Of(p) // sum may change it
		}
		op.out = state.Row[A]{Value: op.parts.sum(p), Time: r.Time, Headers: r.Headers}
		return nil
	}
	before := op.copy.Of(op.out.Value)
	if op.out.Value = op.parts.sum(op.parts.carry(before, p, true)); r.Time > op.out.Time {
		op.out.Time, op.out.Headers = r.Time, r.Headers
	}
	return nil
}

// Resume implements flow.Stateful.
func (op *growing[K, V, P, A]) Resume() int64 { return op.resumeAt(op.steps.ClosesAt) }

// errStop ends a loop that was told to.
var errStop = errors.New("stop")

// Each implements flow.Stateful.
func (op *growing[K, V, P, A]) Each(f func(key any, w window.Span, value any) bool) error {
	all := func(f func(key string, r *state.Row[A]) bool) error {
		seen, keys := map[whole]bool{}, []whole(nil)
		err := op.store.All(func(key string, r *state.Row[P]) bool {
			if w := (whole{op.window.Start(r.Start), key}); !seen[w] && !op.isChunk(key) {
				seen[w] = true
				keys = append(keys, w)
			}
			return true
		})
		for _, w := range keys {
			if err != nil {
				break
			}
			err = op.eachOf(w, func(step int64) error {
				if !f(w.key, &state.Row[A]{Value: op.out.Value, Start: step}) {
					return errStop
				}
				return nil
			})
		}
		if errors.Is(err, errStop) {
			return nil
		}
		return err
	}
	return op.each(all, f, func(r *state.Row[A]) window.Span {
		return window.Millis(op.window.Start(r.Start), op.steps.EndOf(r.Start))
	})
}
