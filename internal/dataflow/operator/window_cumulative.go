package operator

import (
	"errors"
	"math"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// cumulative aggregates by key and cumulative window. Each step has its own row. When a window closes, its total is
// carried into the next step, so each record and each window costs one fold, regardless of the number of steps.
type cumulative[K, V, P, A any] struct {
	base[K, V, A]
	closing
	store  *store.Window[P]
	window windowdef.Growing
	steps  windowdef.Fixed
	funcs  stepFuncs[V, P, A]

	copy               deepcopy.Func[A] // copies a total that later steps will modify
	copyStep           deepcopy.Func[P]
	guard              *Guard[V, P]
	addFirst, addLater AddFunc[V, P] // funcs.add for the first open step and for later steps

	changed          map[keyPeriod]int64 // earliest changed step; tracked only if updates are consumed
	order            []keyPeriod         // keys of changed, in insertion order
	out              store.Row[A]        // scratch row for the result being emitted
	failure          error               // why out has no value; see computeResult
	reportedDeadline int64               // earliest deadline reported to the task
}

// A keyPeriod identifies the cumulative windows of one key that share a start time.
type keyPeriod struct {
	start int64
	key   string
}

// stepFuncs defines the stored state P of a step and how window results are computed from it.
type stepFuncs[V, P, A any] struct {
	value serde.Serde[P]
	// add adds a value with event time ms. If first is set, p already includes all earlier steps.
	add func(p P, v V, ms int64, existed, first bool) P
	// carry combines the total of the earlier steps, which it may modify, with step p.
	carry func(before A, p P, existed bool) P
	// sum returns the result of a step that includes all earlier steps. It may modify p.
	sum func(p P) A
	// load completes a step whose values were moved into chunks; nil if steps buffer no values.
	load      func(*store.Window[P], *store.Row[P]) (P, error)
	hasChunks func(P) bool
}

// Cumulative creates a task's cumulative window operator for a mergeable aggregate.
func Cumulative[K, V, A any](t *flow.Env, s Spec[K, V, A], w windowdef.Growing) (flow.Push[K, V], error) {
	merge := mergeStored(t, s)
	return openCumulative(t, s, w, stepFuncs[V, A, A]{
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

func openCumulative[K, V, P, A any](t *flow.Env, s Spec[K, V, A], w windowdef.Growing, p stepFuncs[V, P, A]) (flow.Push[K, V], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	store, err := store.OpenWindow(part, log, p.value, w.Steps(), progress)
	if err != nil {
		return nil, err
	}
	op := &cumulative[K, V, P, A]{
		base: base[K, V, A]{Spec: s}, closing: closing{store}, store: store, window: w, steps: w.Steps(), funcs: p,
		copy: deepcopy.ForStored[A](s.Value), copyStep: deepcopy.ForStored[P](p.value), changed: map[keyPeriod]int64{},
		addFirst: func(a P, v V, ms int64, existed bool) P { return p.add(a, v, ms, existed, true) },
		addLater: func(a P, v V, ms int64, existed bool) P { return p.add(a, v, ms, existed, false) },
	}
	if op.copy != nil || !s.Fold.IgnoresValue && retryCopier[V](s.Policy) != nil {
		op.guard = NewGuard[V](s.Policy, p.value, false)
	}
	op.reportedDeadline = store.Deadline()
	t.Register(op)
	return op.push, nil
}

func (op *cumulative[K, V, P, A]) push(c *flow.Context, k K, v V) {
	key, ok := op.requireKeyAndValue(c, k)
	if !ok || op.funcs.load != nil && rejectReserved(c, op.Policy, op.Spec.Node, key) {
		return
	}
	fired := max(op.fired(c), op.store.Progress().Closed)
	step, begin := op.steps.First(c.Time), op.window.Start(c.Time)
	if closed := max(c.Carried, fired); op.steps.Late(step, closed) { // late for at least its earliest window
		dropFromClosedWindow(c, op.Spec.Node)
		if step = op.firstOpen(begin, closed); op.window.Start(step) != begin {
			if missAllWindows(c, op.Spec.Node, op.Late != nil) {
				op.Late(c, k, v)
			}
			return
		}
		c.Return(op.Spec.Node, flow.Late, flow.PartlyLate)
	}
	r, existed, err := op.store.Upsert(step, key)
	if err != nil {
		c.Fail(err)
		return
	}
	if isFailedStep(r.Headers) {
		op.tryAlone(c, v)
		return
	}
	first := step == op.firstOpen(begin, fired)
	if first && op.funcs.hasChunks != nil && op.funcs.hasChunks(r.Value) {
		op.guard.Forget(r.Key())
		if r.Value, err = op.loaded(r); err != nil {
			c.Fail(err)
			return
		}
	}
	p, ok := call(c, op.Policy, op.Spec.Node, func(v V) P {
		switch {
		case op.guard == nil:
			return op.funcs.add(r.Value, v, c.Time, existed, first)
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
		if r.Headers = op.linked(r.Headers, c.Headers, existed); isFailedStep(r.Headers) {
			r.Headers = nil // a record cannot make its window fail by having that header
		}
	}
	op.store.Touch(r)
	op.markChanged(keyPeriod{begin, op.store.Key(r)}, step)
	if d := op.steps.ClosesAt(step); d < op.reportedDeadline {
		op.reportedDeadline = d
		c.Env.LowerDeadline(int(op.Spec.Node), d)
	}
}

// tryAlone handles a value whose windows have all failed. It stores nothing, but still rejects a value that is itself at fault.
func (op *cumulative[K, V, P, A]) tryAlone(c *flow.Context, v V) {
	call(c, op.Policy, op.Spec.Node, func(v V) (none P) { return op.addLater(none, v, c.Time, false) }, v)
}

// firstOpen returns the first step at or after start whose window is open at the watermark.
func (op *cumulative[K, V, P, A]) firstOpen(start, watermark int64) int64 {
	if grace := op.window.GraceMs(); watermark > math.MinInt64+grace {
		return max(start, op.steps.First(watermark-grace))
	}
	return start
}

// markChanged records that the windows from step onward need an update.
func (op *cumulative[K, V, P, A]) markChanged(w keyPeriod, step int64) {
	if op.Updates == nil {
		return
	}
	before, found := op.changed[w]
	if !found {
		op.order = append(op.order, w)
	}
	if !found || step < before {
		op.changed[w] = step
	}
}

// Fire implements flow.Stateful: it closes windows.
func (op *cumulative[K, V, P, A]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	more, err := op.store.Close(watermark, limit, func(r *store.Row[P]) error {
		c.Operator = op.Spec.Node
		begin, key := op.window.Start(r.Start), op.store.Key(r)
		if op.isChunk(key) {
			return nil
		}
		if err := op.accumulate(c, r, false); err != nil {
			return err
		}
		next := op.steps.Next(r.Start)
		if op.window.Start(next) == begin {
			if err := op.carryForward(c, r, next); err != nil {
				return err
			}
		}
		if from, found := op.changed[keyPeriod{begin, key}]; found && from <= r.Start {
			if err := op.update(c, key, r.Start, watermark); err != nil {
				return err
			}
		}
		return op.emitFinal(c, key, &op.out, op.windowOf(r.Start), op.failure)
	})
	op.reportedDeadline = op.store.Deadline()
	return more, err
}

// windowOf returns the window that ends with step.
func (op *cumulative[K, V, P, A]) windowOf(step int64) window.Span {
	return window.Millis(op.window.Start(step), op.steps.EndOf(step))
}

// carryForward merges the total in op.out, that of the closing step, into the next step. If there is no total or the merge fails, it
// marks the next step as failed; see failedStepHeader.
func (op *cumulative[K, V, P, A]) carryForward(c *flow.Context, closing *store.Row[P], next int64) error {
	key, failure := op.store.Key(closing), op.failure
	r, existed, err := op.store.Upsert(next, []byte(key))
	if err == nil && failure == nil {
		if r.Value, err = op.loaded(r); err != nil {
			return err
		}
		failure, err = computeResult(c, op.Policy, func() error {
			r.Value = op.funcs.carry(op.copy.Of(op.out.Value), r.Value, existed)
			return nil
		})
		if failure != nil && op.Policy.Action == flow.Stop { // before the total is lost
			return op.rejectWindow(c, key, op.windowOf(next), failure)
		}
	}
	if err != nil {
		return err
	}
	op.guard.Forget(r.Key())
	if !existed || op.out.Time > r.Time {
		r.Time, r.Headers = op.out.Time, op.out.Headers
	}
	if failure != nil {
		if r.Headers = encodeStepFailure(failure); !existed && op.funcs.load == nil {
			r.Value = op.copyStep.Of(closing.Value) // the serde may not accept the zero value
		}
	}
	op.store.Touch(r)
	return nil
}

// update emits op.out as an update of the window that ends with step.
func (op *cumulative[K, V, P, A]) update(c *flow.Context, key string, step, watermark int64) error {
	return op.emitUpdate(c, key, &op.out, op.windowOf(step), watermark, op.failure)
}

// Flush implements flow.Stateful.
func (op *cumulative[K, V, P, A]) Flush(c *flow.Context, commit, watermark int64) error {
	op.guard.Reset()
	for _, w := range op.order {
		from := op.changed[w]
		err := op.eachOf(c, w, func(step int64) error {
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
	return op.store.Flush(commit, func(r *store.Row[P]) error {
		r.Headers = op.intern(r.Headers)
		return nil
	})
}

// eachOf calls f with the last step of each open, non-empty window of w. During the call, op.out holds the window's
// result, or op.failure is set.
func (op *cumulative[K, V, P, A]) eachOf(c *flow.Context, w keyPeriod, f func(step int64) error) error {
	found, progress := false, op.store.Progress()
	for step := op.firstOpen(w.start, progress.Closed); op.window.Start(step) == w.start; step = op.steps.Next(step) {
		r, err := op.store.Get(step, []byte(w.key))
		if err != nil {
			return err
		}
		// A commit can interrupt the closing of a step. The rows that have closed are still there, but the next step includes them.
		if r != nil && r.Key() > progress.After {
			if err := op.accumulate(c, r, found); err != nil {
				return err
			}
			found = true
		}
		if found {
			if err := f(step); err != nil {
				return err
			}
		}
	}
	return nil
}

// accumulate adds r to op.out, or initializes op.out if no earlier step was found. It modifies neither r nor previously
// emitted values. Once a step has failed, op.failure stays set for the later ones.
func (op *cumulative[K, V, P, A]) accumulate(c *flow.Context, r *store.Row[P], found bool) error {
	if !found {
		op.failure = decodeStepFailure(r.Headers)
	}
	if !found || r.Time > op.out.Time {
		if op.out.Time, op.out.Headers = r.Time, r.Headers; isFailedStep(r.Headers) {
			op.out.Headers = nil
		}
	}
	if op.failure != nil {
		return nil
	}
	p, err := op.loaded(r)
	if err != nil {
		return err
	}
	op.failure, err = computeResult(c, op.Policy, func() error {
		switch {
		case found:
			op.out.Value = op.funcs.sum(op.funcs.carry(op.copy.Of(op.out.Value), p, true))
		case op.copy != nil:
			op.out.Value = op.funcs.sum(op.copyStep.Of(p)) // sum may change it
		default:
			op.out.Value = op.funcs.sum(p)
		}
		return nil
	})
	return err
}

// Resume implements flow.Stateful.
func (op *cumulative[K, V, P, A]) Resume() int64 { return op.resumeAt(op.steps.ClosesAt) }

// errStop ends an iteration early.
var errStop = errors.New("stop")

// Each implements flow.Stateful. It omits windows that fail.
func (op *cumulative[K, V, P, A]) Each(f func(key any, w window.Span, value any) bool) error {
	all := func(f func(key string, r *store.Row[A]) bool) error {
		seen, keys := map[keyPeriod]bool{}, []keyPeriod(nil)
		err := op.store.All(func(key string, r *store.Row[P]) bool {
			if w := (keyPeriod{op.window.Start(r.Start), key}); !seen[w] && !op.isChunk(key) {
				seen[w] = true
				keys = append(keys, w)
			}
			return true
		})
		for _, w := range keys {
			if err != nil {
				break
			}
			err = op.eachOf(nil, w, func(step int64) error {
				if op.failure == nil && !f(w.key, &store.Row[A]{Value: op.out.Value, Start: step}) {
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
	return op.each(all, f, func(r *store.Row[A]) window.Span { return op.windowOf(r.Start) })
}
