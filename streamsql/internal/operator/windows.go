package operator

import (
	"fmt"
	"iter"
	"time"

	"github.com/weirstream/weir/internal/data/callhooks"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// NewWindowProjection returns the projection of a window's input. Its rows are always new, and have room for the bounds of one window.
func NewWindowProjection(w *plan.Window) *Projection {
	p := NewProjection(w.Inputs[0], w.Owner)
	p.keepsOrder, p.room = false, 2
	return p
}

// Expand returns the function that repeats a row of [NewWindowProjection] for each of its windows. A row whose time is NULL appears once,
// with NULL bounds.
func Expand(w *plan.Window) func(Change) iter.Seq[Change] {
	return func(c Change) iter.Seq[Change] {
		before, after := c.Old, c.New
		return func(yield func(Change) bool) {
			was, _ := windowsOf(w, before)
			is, err := windowsOf(w, after)
			for i := range max(was.count, is.count) {
				if !yield(Change{Old: was.row(w, before, i), New: is.row(w, after, i)}) {
					return
				}
			}
			if err != nil {
				yield(Change{Err: failure(w.Owner, after, err)})
			}
		}
	}
}

// A windowRange is the windows of one row.
type windowRange struct{ lastStart, count int64 }

func windowsOf(w *plan.Window, row value.Row) (windowRange, error) {
	if row == nil {
		return windowRange{}, nil
	}
	if row[w.TimeSlot].IsNull() {
		return windowRange{count: 1}, nil
	}
	t, err := EventTime(row[w.TimeSlot])
	if err != nil {
		return windowRange{}, err
	}
	elapsed := plan.FloorMod(t.UnixMilli()-w.Offset, w.Advance)
	return windowRange{t.UnixMilli() - elapsed, (w.Size-elapsed-1)/w.Advance + 1}, nil
}

// row appends the bounds of window i to a row, or returns nil if it has fewer windows.
func (r windowRange) row(w *plan.Window, row value.Row, i int64) value.Row {
	if i >= r.count {
		return nil
	}
	if i > 0 { // the first window has taken the room
		row = append(make(value.Row, 0, len(row)+2), row...)
	}
	at := row[w.TimeSlot]
	if at.IsNull() {
		return append(row, at, at)
	}
	start := r.lastStart - i*w.Advance
	return append(row, timestamp(at.Kind(), start), timestamp(at.Kind(), start+w.Size))
}

func timestamp(kind value.Kind, ms int64) value.Value { return value.NewTimestamp(kind, ms*1000) }

var (
	minEventTime = time.Date(100, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
	endEventTime = time.Date(9900, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
)

// EventTime converts a timestamp that is not NULL. The range leaves room for the bounds of its windows.
func EventTime(v value.Value) (time.Time, error) {
	if v.Micros() < minEventTime || v.Micros() >= endEventTime {
		return time.Time{}, fmt.Errorf("time %s is outside the years 100 to 9899, which windows and watermarks support", v)
	}
	return time.UnixMicro(v.Micros()), nil
}

// A closer ends the keys of a processor when their window closes. Without a Closing it does nothing.
type closer struct {
	closing *plan.Closing
	timer   *stream.Timer
}

func newCloser(op *stream.Operator, closing *plan.Closing, onClose func(*context)) closer {
	if closing == nil {
		return closer{}
	}
	return closer{closing, op.Timer("close", func(ctx *context, _ string, _ time.Time) error {
		onClose(ctx)
		return nil
	})}
}

// boundOf returns the window bound in the key of a row, in ms.
func boundOf(closing *plan.Closing, row value.Row) int64 {
	return plan.FloorDiv(row[closing.Slot].Micros(), 1000)
}

// admit reports whether the window of a row is open, and schedules the close with a key's first row.
func (c closer) admit(ctx *context, row value.Row, isFirst bool) bool {
	if c.closing == nil {
		return true
	}
	bound := boundOf(c.closing, row)
	if isFirst && callhooks.Of(ctx).SkipsWindow(bound+c.closing.FromMs) {
		return false
	}
	at := time.UnixMilli(bound + c.closing.AfterMs)
	if !at.After(ctx.Closed()) {
		ctx.Drop(stream.DropLate, nil)
		return false
	}
	if isFirst {
		c.timer.Set(at)
	}
	return true
}

func (c closer) isFinal() bool { return c.closing != nil && c.closing.Final }
