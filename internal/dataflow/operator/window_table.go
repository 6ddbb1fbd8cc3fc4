package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// A WindowView looks up the row for a window and a key in its store encoding.
type WindowView[V any] func(c *flow.Context, w window.Span, key []byte) Entry[V]

// ByWindow converts the changes of a windowed aggregation to those of a table keyed by window.Key.
func ByWindow[K, V any](next flow.Push[window.Key[K], Change[V]]) flow.Push[K, Change[V]] {
	return func(c *flow.Context, k K, ch Change[V]) {
		w, raw := c.Window, c.RawKey
		c.Window, c.RawKey = window.Span{}, nil
		next(c, window.Key[K]{Key: k, Span: w}, ch)
		c.Window, c.RawKey = w, raw
	}
}

// ByWindowView returns a View, keyed by window.Key, of the windowed store that node provides.
func ByWindowView[K, V any](t *flow.Env, node int, keys serde.Serde[K], s Visibility) View[window.Key[K], V] {
	var view WindowView[V]
	var buf []byte
	return func(c *flow.Context, k window.Key[K], _ []byte) Entry[V] {
		if view == nil {
			views, ok := t.Provided(node).(func(Visibility) WindowView[V])
			if !ok {
				c.Fail(fmt.Errorf("internal error: the windowed table of operator %s is not available in task %d_%d; "+
					"report this as a bug in Weir", t.Names[node], t.Sub, t.Partition))
				return Entry[V]{}
			}
			view = views(s)
		}
		var err error
		if buf, err = keys.Append(buf[:0], k.Key); err != nil {
			c.Fail(fmt.Errorf("operator %s: cannot encode a windowed key: %w", t.Names[node], err))
			return Entry[V]{}
		}
		c.SelectWindowedRow(k.Span, buf)
		row := view(c, k.Span, buf)
		if flow.HasMarks(row.Headers) {
			c.NoteMarks(buf)
			row.Headers = flow.WithoutMarks(row.Headers)
		}
		return row
	}
}

// fixedView returns a constructor for views of a tumbling or hopping window store.
//
//go:noinline
func fixedView[A any](store *store.Window[A], w windowdef.Fixed, now func(*flow.Context) int64) func(Visibility) WindowView[A] {
	return func(s Visibility) WindowView[A] {
		return func(c *flow.Context, span window.Span, key []byte) Entry[A] {
			start := span.StartMs()
			if w.EndOf(start) != span.EndMs() || s == Live && w.Late(start, now(c)) {
				return Entry[A]{}
			}
			r, err := store.Get(start, key)
			if err != nil {
				c.Fail(err)
			}
			if r == nil {
				return Entry[A]{}
			}
			return entryOf(r)
		}
	}
}

// sessionView returns a constructor for views of a session store.
func sessionView[A any](store *store.Session[A], w windowdef.Session, now func(*flow.Context) int64) func(Visibility) WindowView[A] {
	return func(s Visibility) WindowView[A] {
		return func(c *flow.Context, span window.Span, key []byte) Entry[A] {
			last := span.EndMs() - 1
			if s == Live && w.Late(last, now(c)) {
				return Entry[A]{}
			}
			of, err := store.Of(key)
			if err != nil {
				c.Fail(err)
				return Entry[A]{}
			}
			r := rowOf(of, span.StartMs(), last)
			if r == nil {
				return Entry[A]{}
			}
			return entryOf(r)
		}
	}
}

// reportWindowChange emits a change to the row of window w at event time ms.
func (b *base[K, V, A]) reportWindowChange[_ onDemand](c *flow.Context, k K, key []byte, w window.Span, ms int64, ch Change[A]) {
	time, span := c.Time, c.Window
	c.Time, c.Window = ms, w
	c.SelectWindowedRow(w, key)
	emitChange(c, b.Changes, k, key, ch)
	c.Time, c.Window = time, span
}
