package operator

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// sliding aggregates by key and sliding window. It stores a partial aggregate P per key and timestamp, and combines
// those into an A when a window closes. A record costs one fold, however many windows contain it.
type sliding[K, V, P, A any] struct {
	base[K, V, A]
	closing
	store  *store.Sliding[P]
	window windowdef.Slide
	funcs  partialFuncs[V, P, A]
	guard  *Guard[V, P] // nil for lists of values, which change only after the user function has returned

	changed          []*store.Times[P]         // keys with pending updates, if updates are consumed
	firstChanged     map[*store.Times[P]]int64 // for those with many rows: the timestamp of the first changed row
	dirty            []int64                   // scratch: times of rows
	out              store.Row[A]              // scratch row for the result being emitted
	pendingResult    *int64                    // the last answer of the store to HasResults; nil after a record
	reportedDeadline int64                     // earliest deadline reported to the task
}

// partialFuncs defines the state P stored per timestamp and how window results are computed from it.
type partialFuncs[V, P, A any] struct {
	value serde.Serde[P]
	add   func(p P, v V, ms int64, existed bool) P
	// sum aggregates the rows of window w in order. If g is not nil, rows is the complete contents of g's current window, and
	// g.Memo may be used. If a user function panics, the rows and g.Memo remain valid.
	sum func(g *store.Times[P], rows []*store.Row[P], w window.Span) (A, error)
	// invalidate updates g.Memo after a late record has changed a row at ms. It is nil if sum uses no Memo.
	invalidate func(g *store.Times[P], ms int64)
}

// Sliding creates a task's sliding window operator for a mergeable aggregate.
func Sliding[K, V, A any](t *flow.Env, s Spec[K, V, A], w windowdef.Slide) (flow.Push[K, V], error) {
	op := &sliding[K, V, A, A]{}
	sums := twoStacks[A]{merge: mergeStored(t, s), zero: s.Fold.Zero, copy: deepcopy.ForStored[A](s.Value)}
	if !s.Fold.IgnoresValue {
		op.guard = NewGuard[V](s.Policy, s.Value, false)
	}
	sums.weigh = func(g *store.Times[A], n int) { op.store.Weigh(g, n) }
	sums.read = func(r *store.Row[A]) (A, error) { return op.store.ReadValue(r) }
	return op.open(t, s, w, partialFuncs[V, A, A]{value: s.Value, add: s.Fold.Add, sum: sums.sum, invalidate: sums.invalidate})
}

// SlidingValues is like Sliding for a non-mergeable aggregate. It stores the raw values and folds them again for each
// window.
func SlidingValues[K, V, A any](t *flow.Env, s Spec[K, V, A], value serde.Serde[V], w windowdef.Slide) (flow.Push[K, V], error) {
	var none A
	s.Fold.Add = addingCopies(s.Fold.Add)
	op := &sliding[K, V, []V, A]{}
	sum := func(_ *store.Times[[]V], rows []*store.Row[[]V], _ window.Span) (A, error) {
		if t.Watch != nil {
			defer t.Watch.Time(s.Node)()
		}
		a, existed := none, false
		for _, r := range rows {
			values, err := op.store.ReadValue(r)
			if err != nil {
				return a, err
			}
			for _, v := range values {
				a, existed = s.Fold.Add(a, v, r.Start, existed), true
			}
		}
		return a, nil
	}
	add := func(p []V, v V, ms int64, _ bool) []V {
		s.Fold.Add(none, v, ms, false) // trial call, so that a failure is attributed to this record
		return append(p, v)
	}
	return op.open(t, s, w, partialFuncs[V, []V, A]{value: List(value), add: add, sum: sum})
}

func (op *sliding[K, V, P, A]) open(t *flow.Env, s Spec[K, V, A], w windowdef.Slide, p partialFuncs[V, P, A]) (flow.Push[K, V], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	rows, err := store.OpenSliding(part, log, p.value, w, progress)
	if err != nil {
		return nil, err
	}
	op.base, op.closing, op.store, op.window, op.funcs = base[K, V, A]{Spec: s}, closing{rows}, rows, w, p
	op.reportedDeadline, op.firstChanged = rows.Deadline(), map[*store.Times[P]]int64{}
	t.Register(op)
	return op.push, nil
}

func (op *sliding[K, V, P, A]) push(c *flow.Context, k K, v V) {
	op.pendingResult = nil
	key, ok := op.requireKeyAndValue(c, k)
	if !ok {
		return
	}
	fired := max(op.fired(c), op.store.ClosedTo())
	closed := max(c.Carried, fired)
	from := max(c.Time, op.window.FirstOpen(closed))
	if from > c.Time { // late for at least the window that ends at its timestamp
		dropFromClosedWindow(c, op.Spec.Node)
		if op.window.Late(c.Time, closed) {
			if missAllWindows(c, op.Spec.Node, op.Late != nil) {
				op.Late(c, k, v)
			}
			return
		}
		c.Return(op.Spec.Node, flow.Late, flow.PartlyLate)
	}
	g, err := op.store.Of(key)
	if err != nil {
		c.Fail(err)
		return
	}
	r := op.store.Find(g, c.Time, from, op.window.FirstOpen(fired))
	if r != nil {
		if err := op.store.LoadValue(r); err != nil {
			c.Fail(err)
			return
		}
	}
	op.fold(c, g, r, from, v)
}

// fold adds a value to r, the row for its timestamp, creating the row if r is nil. It changes nothing if a user
// function fails.
func (op *sliding[K, V, P, A]) fold(c *flow.Context, g *store.Times[P], r *store.Row[P], from int64, v V) {
	p, ok := op.added(c, r, v)
	if !ok {
		return
	}
	existed := r != nil
	if !existed {
		r = op.store.Insert(g, c.Time, from)
		op.guard.Forget(r.Key())
	}
	r.Value = p
	if len(r.Headers)+len(c.Headers) > 0 {
		r.Headers = op.linked(r.Headers, c.Headers, existed)
	}
	op.store.Touch(r)
	if from > c.Time && g.Memo != nil {
		op.funcs.invalidate(g, c.Time)
	}
	if op.Updates != nil {
		op.noteChange(g, c.Time)
	}
	if d := op.store.Deadline(); d < op.reportedDeadline {
		op.reportedDeadline = d
		c.Env.LowerDeadline(int(op.Spec.Node), d)
	}
}

// maxScannedRows is the number of rows up to which the changed rows of a key are found by scanning all of them.
const maxScannedRows = 64

// noteChange records that a key's row at ms has changed.
func (op *sliding[K, V, P, A]) noteChange(g *store.Times[P], ms int64) {
	if !g.Changed {
		g.Changed = true
		op.changed = append(op.changed, g)
		if len(g.Rows) > maxScannedRows {
			op.firstChanged[g] = ms
		}
	} else if ms < op.changedFrom(g) {
		op.firstChanged[g] = ms
	}
}

// changedFrom returns a lower bound for the timestamps of a key's changed rows.
func (op *sliding[K, V, P, A]) changedFrom(g *store.Times[P]) int64 {
	if first, ok := op.firstChanged[g]; ok {
		return first
	}
	return math.MinInt64
}

// maybeChanged returns the suffix of rows, which belong to g, that contains all changed ones.
func (op *sliding[K, V, P, A]) maybeChanged(g *store.Times[P], rows []*store.Row[P]) []*store.Row[P] {
	return rows[firstRowAt(rows, op.changedFrom(g)):]
}

// firstRowAt returns the index of the first row whose timestamp is at least ms.
func firstRowAt[P any](rows []*store.Row[P], ms int64) int {
	i, _ := slices.BinarySearchFunc(rows, ms, func(r *store.Row[P], ms int64) int { return cmp.Compare(r.Start, ms) })
	return i
}

// added returns the row's partial aggregate with v added. The fast path avoids a closure.
func (op *sliding[K, V, P, A]) added(c *flow.Context, r *store.Row[P], v V) (p P, ok bool) {
	existed := r != nil
	if existed {
		p = r.Value
	}
	if c.Operator = op.Spec.Node; op.Policy.Action == flow.Stop && op.Policy.Retry == 0 && c.Env.Watch == nil {
		return op.funcs.add(p, v, c.Time, existed), true
	}
	before := p
	return call(c, op.Policy, op.Spec.Node, func(v V) P {
		if existed {
			return op.guard.Add(c, r.Key(), &r.Value, op.funcs.add, v, true)
		}
		return op.guard.Add(c, "", &before, op.funcs.add, v, false)
	}, v)
}

// rowsIn returns the rows of the window that ends at last. complete is false if rows that were late for this window may
// have been excluded.
func (op *sliding[K, V, P, A]) rowsIn(g *store.Times[P], last int64) (rows []*store.Row[P], complete bool) {
	if last >= g.Lack {
		return g.In(), true
	}
	for _, r := range g.In() {
		if r.Last <= last {
			rows = append(rows, r)
		}
	}
	return rows, false
}

// total computes a window's result in op.out; see computeResult.
func (op *sliding[K, V, P, A]) total(
	c *flow.Context, g *store.Times[P], rows []*store.Row[P], complete bool, w window.Span,
) (failure, err error) {
	if !complete {
		g = nil
	}
	latest := rows[len(rows)-1]
	op.out.Time, op.out.Headers = latest.Start, latest.Headers
	return computeResult(c, op.Policy, func() (err error) {
		op.out.Value, err = op.funcs.sum(g, rows, w)
		return err
	})
}

// Fire implements flow.Stateful: it closes windows.
func (op *sliding[K, V, P, A]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	// Without final results, the total is still needed to learn whether the last update was a tombstone.
	needsTotal := op.Final != nil || op.Updates != nil && op.Policy.Action != flow.Stop && !op.Fold.IgnoresValue
	more, err := op.store.Close(watermark, limit, func(g *store.Times[P], last int64) (bool, error) {
		rows, complete := op.rowsIn(g, last)
		if len(rows) == 0 {
			return false, nil
		}
		upToDate := !g.Changed || !g.New && !op.isDirty(op.maybeChanged(g, rows))
		if upToDate && !needsTotal {
			return true, nil
		}
		c.Operator = op.Spec.Node
		key, w := op.store.Key(g), window.Millis(op.window.EndingAt(last))
		failure, err := op.total(c, g, rows, complete, w)
		if err == nil && !upToDate {
			err = op.emitUpdate(c, key, &op.out, w, watermark, failure)
		}
		if err != nil {
			return true, err
		}
		return true, op.emitFinal(c, key, &op.out, w, failure)
	})
	op.reportedDeadline = op.store.Deadline()
	return more, err
}

func (op *sliding[K, V, P, A]) isDirty(rows []*store.Row[P]) bool {
	for i := len(rows) - 1; i >= 0; i-- {
		if op.store.IsDirty(rows[i]) {
			return true
		}
	}
	return false
}

// Flush implements flow.Stateful.
func (op *sliding[K, V, P, A]) Flush(c *flow.Context, commit, watermark int64) error {
	op.guard.Reset()
	c.Operator = op.Spec.Node
	for _, g := range op.changed {
		if err := op.emitUpdates(c, g, watermark); err != nil {
			return err
		}
		g.Changed = false
	}
	clear(op.changed)
	clear(op.firstChanged)
	op.changed = op.changed[:0]
	return op.store.Flush(commit, func(r *store.Row[P]) error {
		r.Headers = op.intern(r.Headers)
		return nil
	})
}

// emitUpdates emits each window of a key that contains a changed row or was created by a new one.
func (op *sliding[K, V, P, A]) emitUpdates(c *flow.Context, of *store.Times[P], watermark int64) (err error) {
	op.dirty = op.dirty[:0]
	for _, r := range op.maybeChanged(of, of.Rows) {
		if op.store.IsDirty(r) {
			op.dirty = append(op.dirty, r.Start)
		}
	}
	if len(op.dirty) == 0 {
		return nil
	}
	next := 0
	op.store.Windows(of, func(g *store.Times[P], last int64) bool {
		rows, complete := op.rowsIn(g, last)
		if len(rows) == 0 {
			return true
		}
		for next < len(op.dirty) && op.dirty[next] < rows[0].Start {
			next++
		}
		if next == len(op.dirty) && !g.New {
			return false
		}
		if g.New || op.dirty[next] <= last && (complete || op.isDirty(rows)) {
			w := window.Millis(op.window.EndingAt(last))
			var failure error
			if failure, err = op.total(c, g, rows, complete, w); err == nil {
				err = op.emitUpdate(c, op.store.Key(g), &op.out, w, watermark, failure)
			}
		}
		return err == nil
	})
	return err
}

// HasResults reports whether an open window has records. The end of a bounded run must not close the empty windows after the last
// such one, because a later run may add records to them.
func (op *sliding[K, V, P, A]) HasResults() (bool, error) {
	if known := op.pendingResult; known != nil && (*known == math.MinInt64 || *known > op.store.ClosedTo()) {
		return *known != math.MinInt64, nil
	}
	at, err := op.store.PendingResult(func(g *store.Times[P], last int64) bool {
		rows, _ := op.rowsIn(g, last)
		return len(rows) > 0
	})
	op.pendingResult = &at
	return at > op.store.ClosedTo(), err
}

// Resume implements flow.Stateful.
func (op *sliding[K, V, P, A]) Resume() int64 { return op.resumeAt(op.window.ClosesAt) }

// Each implements flow.Stateful. It omits windows that fail.
func (op *sliding[K, V, P, A]) Each(f func(key any, w window.Span, value any) bool) error {
	all := func(f func(key string, r *store.Row[A]) bool) error {
		var failed error
		err := op.store.All(func(of *store.Times[P]) bool {
			more := true
			op.store.Windows(of, func(g *store.Times[P], last int64) bool {
				if rows, complete := op.rowsIn(g, last); len(rows) > 0 {
					var failure error
					failure, failed = op.total(nil, g, rows, complete, window.Millis(op.window.EndingAt(last)))
					more = failed == nil && (failure != nil || f(op.store.Key(of), &store.Row[A]{Value: op.out.Value, Last: last}))
				}
				return more
			})
			return more
		})
		return errors.Join(err, failed)
	}
	return op.each(all, f, func(r *store.Row[A]) window.Span { return window.Millis(op.window.EndingAt(r.Last)) })
}
