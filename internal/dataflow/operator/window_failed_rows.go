package operator

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// windowMarks is the flow.MarkStore of a windowed table. It returns the headers of a row, or nil if there is no row. touch announces
// that they will be changed.
type windowMarks func(w window.Span, key []byte, touch bool) (*[]kgo.RecordHeader, error)

// RowHeaders implements flow.MarkStore.
func (m windowMarks) RowHeaders(c *flow.Context, _ []byte) ([]kgo.RecordHeader, bool) {
	if headers := m.selected(c, false); headers != nil {
		return *headers, true
	}
	return nil, false
}

// SetRowHeaders implements flow.MarkStore.
func (m windowMarks) SetRowHeaders(c *flow.Context, _ []byte, headers []kgo.RecordHeader) {
	if stored := m.selected(c, true); stored != nil {
		*stored = headers
	}
}

func (m windowMarks) selected(c *flow.Context, touch bool) *[]kgo.RecordHeader {
	w, key := c.WindowedRow()
	headers, err := m(w, key, touch)
	if err != nil {
		c.Fail(err)
	}
	return headers
}

//go:noinline
func fixedMarks[A any](store *store.Window[A], fixed windowdef.Fixed) windowMarks {
	return func(w window.Span, key []byte, touch bool) (*[]kgo.RecordHeader, error) {
		r, err := store.Get(w.StartMs(), key)
		if r == nil || fixed.EndOf(r.Start) != w.EndMs() {
			return nil, err
		}
		if touch {
			store.Touch(r)
		}
		return &r.Headers, nil
	}
}

//go:noinline
func sessionMarks[A any](store *store.Session[A]) windowMarks {
	return func(w window.Span, key []byte, touch bool) (*[]kgo.RecordHeader, error) {
		sessions, err := store.Of(key)
		if err != nil {
			return nil, err
		}
		r := rowOf(sessions, w.StartMs(), w.EndMs()-1)
		if r == nil {
			return nil, nil
		}
		if touch {
			store.Touch(r)
		}
		return &r.Headers, nil
	}
}

// replay is aggregate.replay for the window whose row failed, or for all windows of the record if the dead letter names none.
func (op *windowed[K, V, A]) replay(c *flow.Context, k K, key []byte) {
	failedEnd, hasClosed := c.Route().Site.Window, false
	for start := op.fixed.First(c.Time); start <= c.Time && c.Err == nil; start = op.fixed.Next(start) {
		w := window.Millis(start, op.fixed.EndOf(start))
		if failedEnd != 0 && failedEnd != w.EndMs() {
			continue
		}
		switch r, err := op.store.Get(start, key); {
		case err != nil:
			c.Fail(err)
		case r == nil || op.fixed.Late(start, op.fired(c)):
			c.Drop(op.Spec.Node, flow.Late)
			hasClosed = true
		default:
			op.reportWindowChange(c, k, key, w, r.Time, Change[A]{entryOf(r), entryOf(r)})
		}
	}
	if hasClosed {
		c.Return(op.Spec.Node, flow.Late, flow.TooLate)
	}
}

// replay is aggregate.replay for the session that includes the record.
func (op *session[K, V, A]) replay(c *flow.Context, k K, key []byte, touched []*store.Row[A]) {
	if len(touched) == 0 {
		c.Discard(op.Spec.Node, flow.Late, flow.TooLate)
	}
	for _, r := range touched {
		op.reportWindowChange(c, k, key, window.Millis(r.Start, r.Last+1), r.Time, Change[A]{entryOf(r), entryOf(r)})
	}
}
