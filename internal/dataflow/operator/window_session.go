package operator

import (
	"sort"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// session aggregates by key and session window.
type session[K, V, A any] struct {
	base[K, V, A]
	closing
	store            *store.Session[A]
	window           windowdef.Session
	reportedDeadline int64 // earliest deadline reported to the task
}

// Session creates a task's operator for a session window aggregation.
func Session[K, V, A any](t *flow.Env, s Spec[K, V, A], w windowdef.Session) (flow.Push[K, V], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	store, err := store.OpenSession(part, log, s.Value, w, progress)
	if err != nil {
		return nil, err
	}
	s.Updates, s.Final = withoutPartialSessions(t, s.Node, s.Updates), withoutPartialSessions(t, s.Node, s.Final)
	s.Changes = withoutPartialSessions(t, s.Node, s.Changes)
	op := &session[K, V, A]{base: base[K, V, A]{Spec: s}, closing: closing{store}, store: store, window: w}
	op.reportedDeadline = store.Deadline()
	t.StoreMarks(op.Node(), sessionMarks(store))
	t.Provide(op.Node(), sessionView(store, w, op.expiryWatermark))
	op.initGuard()
	t.Register(op)
	return op.push, nil
}

func (op *session[K, V, A]) push(c *flow.Context, k K, v V) {
	key, ok := op.requireKeyAndValue(c, k)
	if !ok {
		return
	}
	sessions, err := op.store.Of(key)
	if err != nil {
		c.Fail(err)
		return
	}
	touched := op.touched(sessions, c.Time)
	if op.Changes != nil && c.Replays(op.Spec.Node) {
		op.replay(c, k, key, touched)
		return
	}
	if op.isLate(c, sessions, touched) {
		c.Drop(op.Spec.Node, flow.Late)
		if op.Late != nil {
			op.Late(c, k, v)
		} else {
			c.Return(op.Spec.Node, flow.Late, flow.TooLate)
		}
		return
	}
	first, last := c.Time, c.Time
	if n := len(touched); n > 0 {
		first, last = min(first, touched[0].Start), max(last, touched[n-1].Last)
	}
	before := op.snapshot(touched)
	if r := op.fold(c, sessions, touched, first, last, v); r != nil && op.Changes != nil {
		op.emitChanges(c, k, key, before, r)
	}
}

// isLate reports whether any session that the record would join is closed, by its carried watermark or in this task. If
// it joins none, it is late if a new session for it would already be closed.
func (op *session[K, V, A]) isLate(c *flow.Context, sessions *store.Sessions[A], touched []*store.Row[A]) bool {
	if op.store.Reaches(sessions, c.Time) {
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

// touched returns the sessions that a record at ms would join. They are adjacent, since sessions of one key are more
// than a gap apart.
func (op *session[K, V, A]) touched(sessions *store.Sessions[A], ms int64) []*store.Row[A] {
	lo := sort.Search(len(sessions.Rows), func(i int) bool {
		r := sessions.Rows[i]
		return r.Last >= ms || op.window.Touches(r.Start, r.Last, ms)
	})
	hi := lo
	for hi < len(sessions.Rows) && op.window.Touches(sessions.Rows[hi].Start, sessions.Rows[hi].Last, ms) {
		hi++
	}
	return sessions.Rows[lo:hi:hi]
}

// fold merges the touched sessions into [first, last] and adds the value. If a user function fails, it changes nothing
// and returns nil.
func (op *session[K, V, A]) fold(
	c *flow.Context, sessions *store.Sessions[A], touched []*store.Row[A], first, last int64, v V,
) *store.Row[A] {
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
	r, newest := op.mergedRow(sessions, touched, first, last)
	if newest < c.Time || len(touched) == 0 {
		newest = c.Time
	}
	r.Value, r.Time, r.Headers = merged, newest, headers
	op.store.Touch(r)
	if d := op.window.ClosesAt(last); d < op.reportedDeadline {
		op.reportedDeadline = d
		c.Env.LowerDeadline(int(op.Spec.Node), d)
	}
	return r
}

// A sessionSnapshot is a session before the current record changed it.
type sessionSnapshot[A any] struct {
	window window.Span
	entry  Entry[A]
}

// snapshot captures sessions before an update, if a downstream operator consumes changes.
func (op *session[K, V, A]) snapshot(touched []*store.Row[A]) (old []sessionSnapshot[A]) {
	if op.Changes != nil {
		for _, r := range touched {
			old = append(old, sessionSnapshot[A]{window.Millis(r.Start, r.Last+1), entryOf(r)})
		}
	}
	return old
}

// emitChanges emits deletions for the sessions whose bounds changed, then the merged session.
func (op *session[K, V, A]) emitChanges(c *flow.Context, k K, key []byte, before []sessionSnapshot[A], r *store.Row[A]) {
	w, now := window.Millis(r.Start, r.Last+1), Change[A]{New: entryOf(r)}
	for _, old := range before {
		if old.window == w {
			now.Old = old.entry
		} else if c.Err == nil {
			op.reportWindowChange(c, k, key, old.window, r.Time, Change[A]{Old: old.entry})
		}
	}
	if c.Err == nil {
		op.reportWindowChange(c, k, key, w, r.Time, now)
	}
}

// mergedRow removes the replaced sessions and returns the row for [first, last], with the latest event time among them.
// Sessions are keyed by start time, so one that only extends its end keeps its row.
func (op *session[K, V, A]) mergedRow(sessions *store.Sessions[A], touched []*store.Row[A], first, last int64) (*store.Row[A], int64) {
	if len(touched) == 1 && touched[0].Start == first { // the common case
		touched[0].Last = last
		return touched[0], touched[0].Time
	}
	var r *store.Row[A]
	newest := int64(0)
	for i, old := range append([]*store.Row[A](nil), touched...) {
		if i == 0 || old.Time > newest {
			newest = old.Time
		}
		if old.Start == first {
			r = old
		} else {
			op.store.Remove(sessions, old)
		}
	}
	if r == nil {
		r = op.store.Insert(sessions, first, last)
	}
	op.guard.Forget(r.Key())
	r.Last = last
	return r, newest
}

// Fire implements flow.Stateful: it closes sessions.
func (op *session[K, V, A]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	more, err := op.store.Close(watermark, limit, func(r *store.Row[A]) error {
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
	op.reportedDeadline = op.store.Deadline()
	return more, err
}

// Flush implements flow.Stateful.
func (op *session[K, V, A]) Flush(c *flow.Context, commit, watermark int64) error {
	op.guard.Reset()
	return op.store.Flush(commit, func(r *store.Row[A]) error { return op.update(c, r, watermark) })
}

// update emits a session's current value, preceded by a tombstone for its previously emitted window if the bounds
// changed.
func (op *session[K, V, A]) update(c *flow.Context, r *store.Row[A], watermark int64) error {
	r.Headers = op.intern(r.Headers)
	if op.Updates == nil {
		return nil
	}
	if r.Shown != store.Unshown && (r.Deleted || r.Shown != r.Last) {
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
	return op.each(op.store.All, f, func(r *store.Row[A]) window.Span { return window.Millis(r.Start, r.Last+1) })
}
