package operator

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// session folds the values of every key and session.
type session[K, V, A any] struct {
	base[K, V, A]
	closing
	store   *state.Session[A]
	window  window.Session
	nearest int64 // the earliest deadline that the task knows of
}

// Session makes the operator for one task.
func Session[K, V, A any](t *flow.Task, s Spec[K, V, A], w window.Session) (flow.Push[K, V], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	store, err := state.OpenSession(part, log, s.Value, w, progress)
	if err != nil {
		return nil, err
	}
	op := &session[K, V, A]{base: base[K, V, A]{Spec: s}, closing: closing{store}, store: store, window: w}
	op.nearest = store.Deadline()
	t.Provide(op.Node(), sessionView(store, w, op.now))
	op.protect()
	t.Register(op)
	return op.push, nil
}

func (op *session[K, V, A]) push(c *flow.Context, k K, v V) {
	key, ok := op.valued(c, k)
	if !ok {
		return
	}
	of, err := op.store.Of(key)
	if err != nil {
		c.Fail(err)
		return
	}
	touched := op.touched(of, c.Time)
	if op.late(c, of, touched) {
		c.Drop(op.Spec.Node, flow.Late)
		if op.Late != nil {
			op.Late(c, k, v)
		}
		return
	}
	first, last := c.Time, c.Time
	if n := len(touched); n > 0 {
		first, last = min(first, touched[0].Start), max(last, touched[n-1].Last)
	}
	before := op.before(touched)
	if r := op.fold(c, of, touched, first, last, v); r != nil && op.Changes != nil {
		op.changed(c, k, key, before, r)
	}
}

// late reports whether the record is late: if a session that it touches is
// closed for the watermark that it carries, or closed here; or if it touches
// none, and a session of its own would be.
func (op *session[K, V, A]) late(c *flow.Context, of *state.Sessions[A], touched []*state.Row[A]) bool {
	if op.store.Reaches(of, c.Time) {
		return true
	}
	closed := max(c.Carried, op.fired(c))
	for _, r := range touched {
		if op.window.Late(r.Last, closed) {
			return true
		}
	}
	return len(touched) == 0 && (op.window.Late(c.Time, closed) || op.store.ClosedAt(c.Time))
}

// touched returns the sessions that a record at ms belongs to. They stand side
// by side, since sessions of one key are more than a gap apart.
func (op *session[K, V, A]) touched(of *state.Sessions[A], ms int64) []*state.Row[A] {
	lo := 0
	for lo < len(of.Rows) && !op.window.Touches(of.Rows[lo].Start, of.Rows[lo].Last, ms) {
		lo++
	}
	hi := lo
	for hi < len(of.Rows) && op.window.Touches(of.Rows[hi].Start, of.Rows[hi].Last, ms) {
		hi++
	}
	return of.Rows[lo:hi:hi]
}

// fold makes one session [first, last] of those touched and adds the value. It
// changes nothing, and returns nil, if a user function fails.
func (op *session[K, V, A]) fold(
	c *flow.Context, of *state.Sessions[A], touched []*state.Row[A], first, last int64, v V,
) *state.Row[A] {
	merged, ok := call(c, op.Policy, op.Spec.Node, func(v V) A {
		if len(touched) == 1 {
			return op.guard.Add(c, touched[0].Key(), &touched[0].Value, op.Fold.Add, v, true)
		}
		var a A
		if len(touched) > 0 {
			a = op.guard.Writable(touched[0].Value)
			for _, r := range touched[1:] {
				a = op.Fold.Merge(a, op.guard.Writable(r.Value))
			}
		}
		if op.guard != nil {
			v = op.guard.copyInput.Of(v)
		}
		return op.Fold.Add(a, v, c.Time, len(touched) > 0)
	}, v)
	if !ok {
		return nil
	}
	var headers []kgo.RecordHeader
	for _, r := range touched {
		headers = flow.Linked(headers, r.Headers)
	}
	headers = flow.Linked(headers, c.Headers)
	r, newest := op.grown(of, touched, first, last)
	if newest < c.Time || len(touched) == 0 {
		newest = c.Time
	}
	r.Value, r.Time, r.Headers = merged, newest, headers
	op.store.Touch(r)
	if d := op.window.ClosesAt(last); d < op.nearest {
		op.nearest = d
		c.Task.Lower(int(op.Spec.Node), d)
	}
	return r
}

// A span is a session as it was before a record changed it.
type span[A any] struct {
	window window.Span
	entry  Entry[A]
}

// before is what sessions are before they change, for those who hear of changes.
func (op *session[K, V, A]) before(touched []*state.Row[A]) (old []span[A]) {
	if op.Changes != nil {
		for _, r := range touched {
			old = append(old, span[A]{window.Millis(r.Start, r.Last+1), entryOf(r)})
		}
	}
	return old
}

// changed reports what a record did: sessions that have other bounds have gone,
// before the one that it made of them comes.
func (op *session[K, V, A]) changed(c *flow.Context, k K, key []byte, before []span[A], r *state.Row[A]) {
	w, now := window.Millis(r.Start, r.Last+1), Change[A]{New: entryOf(r)}
	for _, old := range before {
		if old.window == w {
			now.Old = old.entry
		} else if c.Err == nil {
			op.tell(c, k, key, old.window, r.Time, Change[A]{Old: old.entry})
		}
	}
	if c.Err == nil {
		op.tell(c, k, key, w, r.Time, now)
	}
}

// grown returns the row of the session [first, last], after taking away those
// that it replaces, and the latest time of a record in any of them. A session
// is stored under its first time: one that only grew at its end stays.
func (op *session[K, V, A]) grown(of *state.Sessions[A], touched []*state.Row[A], first, last int64) (*state.Row[A], int64) {
	if len(touched) == 1 && touched[0].Start == first { // as most do
		touched[0].Last = last
		return touched[0], touched[0].Time
	}
	var r *state.Row[A]
	newest := int64(0)
	for i, old := range append([]*state.Row[A](nil), touched...) {
		if i == 0 || old.Time > newest {
			newest = old.Time
		}
		if old.Start == first {
			r = old
		} else {
			op.store.Remove(of, old)
		}
	}
	if r == nil {
		r = op.store.Insert(of, first, last)
	}
	op.guard.Forget(r.Key())
	r.Last = last
	return r, newest
}

// Fire implements flow.Stateful: it closes sessions.
func (op *session[K, V, A]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	more, err := op.store.Close(watermark, limit, func(r *state.Row[A]) error {
		if op.store.IsDirty(r) {
			if err := op.update(c, r, watermark); err != nil {
				return err
			}
		}
		if op.Final == nil {
			return nil
		}
		return op.emit(c, op.Final, op.store.Key(r), r, r.Last, r.Last, window.Millis(r.Start, r.Last+1), false)
	})
	op.nearest = op.store.Deadline()
	return more, err
}

// Flush implements flow.Stateful.
func (op *session[K, V, A]) Flush(c *flow.Context, commit, watermark int64) error {
	op.guard.Reset()
	return op.store.Flush(commit, func(r *state.Row[A]) error { return op.update(c, r, watermark) })
}

// update emits what became of a session since it was last told downstream: a
// tombstone for the window that it no longer has, and its present value.
func (op *session[K, V, A]) update(c *flow.Context, r *state.Row[A], watermark int64) error {
	r.Headers = op.own(r.Headers)
	if op.Updates == nil {
		return nil
	}
	if r.Shown != state.Unshown && (r.Deleted || r.Shown != r.Last) {
		err := op.emit(c, op.Updates, op.store.Key(r), r, r.Shown, min(watermark, r.Shown), window.Millis(r.Start, r.Shown+1), true)
		if err != nil {
			return err
		}
	}
	if r.Deleted {
		return nil
	}
	r.Shown = r.Last
	return op.emit(c, op.Updates, op.store.Key(r), r, r.Time, min(watermark, r.Time), window.Millis(r.Start, r.Last+1), false)
}

// Resume implements flow.Stateful.
func (op *session[K, V, A]) Resume() int64 { return op.resumeAt(op.window.ClosesAt) }

// Each implements flow.Stateful.
func (op *session[K, V, A]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.each(op.store.All, f, func(r *state.Row[A]) window.Span { return window.Millis(r.Start, r.Last+1) })
}
