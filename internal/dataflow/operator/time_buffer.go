package operator

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A timeBuffer holds each record until the watermark passes its timestamp plus a grace period. It releases the records in order of
// time, then key, then arrival. S is the stored form of a value V.
type timeBuffer[K, V, S any] struct {
	base[K, V, S]
	closing
	store            *state.Buffer[S]
	wait             state.Wait
	reportedDeadline int64 // earliest deadline reported to the task
}

// open opens the store. grace is in ms.
func (b *timeBuffer[K, V, S]) open(t *flow.Env, s Spec[K, V, S], grace int64) error {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return err
	}
	b.Spec, b.wait = s, state.Wait{Grace: grace, Apart: true}
	if b.store, err = state.OpenBuffer(part, log, s.Value, b.wait, progress); err != nil {
		return err
	}
	b.closing, b.reportedDeadline = closing{b.store}, b.store.Deadline()
	return nil
}

// hold buffers the current record. If the record is late, hold counts it instead.
func (b *timeBuffer[K, V, S]) hold(c *flow.Context, key []byte, value S) (late bool) {
	deadline := b.wait.OverAt(0, c.Time)
	if deadline <= b.expiryWatermark(c) || b.store.ClosedAt(0, c.Time) {
		c.Drop(b.Spec.Node, flow.Late)
		return true
	}
	r, err := b.store.Add(key, 0, c.Time)
	if err != nil {
		c.Fail(err)
		return false
	}
	r.Value, r.Headers = value, c.Headers
	b.store.Touch(r)
	if deadline < b.reportedDeadline {
		b.reportedDeadline = deadline
		c.Env.LowerDeadline(int(b.Spec.Node), deadline)
	}
	return false
}

// release passes the records that are due to visit; see state.Buffer.Close.
func (b *timeBuffer[K, V, S]) release(watermark int64, limit int, visit func(*state.Row[S]) (bool, error)) (more bool, err error) {
	more, err = b.store.Close(watermark, limit, visit)
	b.reportedDeadline = b.store.Deadline()
	return more, err
}

// emitRow forwards a released record. The output watermark lags by the grace period, so the record carries its own timestamp.
func (b *timeBuffer[K, V, S]) emitRow(c *flow.Context, next flow.Push[K, S], r *state.Row[S], deleted bool) error {
	return b.emit(c, next, b.store.Key(r), r, r.Start, r.Start, window.Span{}, deleted)
}

// Flush implements flow.Stateful.
func (b *timeBuffer[K, V, S]) Flush(_ *flow.Context, commit, _ int64) error {
	return b.store.Flush(commit, func(r *state.Row[S]) error {
		r.Headers = b.intern(r.Headers)
		return nil
	})
}

// Resume implements flow.Stateful.
func (b *timeBuffer[K, V, S]) Resume() int64 { return b.store.Resume() }

// Each implements flow.Stateful. It yields the buffered values, with each event time as a 1 ms window.
func (b *timeBuffer[K, V, S]) Each(f func(key any, w window.Span, value any) bool) error {
	return b.each(b.store.All, f, func(r *state.Row[S]) window.Span { return window.Millis(r.Start, r.Start+1) })
}
