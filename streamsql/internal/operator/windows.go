package operator

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// Expand returns the function that repeats a row for each of its windows. A row whose time is NULL appears once, with NULL bounds.
func Expand(w *plan.Window) func(Change) iter.Seq[Change] {
	return func(c Change) iter.Seq[Change] {
		before, _ := inWindows(w, c.Old)
		after, err := inWindows(w, c.New)
		changes := pairUp(before, after)
		if err != nil {
			changes = append(changes, Change{Err: failure(w.Owner, err)})
		}
		return slices.Values(changes)
	}
}

func inWindows(w *plan.Window, row value.Row) (rows []value.Row, err error) {
	if row == nil {
		return nil, nil
	}
	at := row[w.TimeSlot]
	if at.IsNull() {
		return []value.Row{slices.Concat(row, value.Row{at, at})}, nil
	}
	t, err := EventTime(at)
	if err != nil {
		return nil, err
	}
	ms := t.UnixMilli()
	for start := plan.FloorDiv(ms-w.Offset, w.Advance)*w.Advance + w.Offset; start > ms-w.Size; start -= w.Advance {
		rows = append(rows, slices.Concat(row, value.Row{timestamp(at.Kind(), start), timestamp(at.Kind(), start+w.Size)}))
	}
	return rows, nil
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

// pairUp combines retractions and insertions into as few changes as possible, in order.
func pairUp(before, after []value.Row) []Change {
	changes := make([]Change, max(len(before), len(after)))
	for i, row := range before {
		changes[i].Old = row
	}
	for i, row := range after {
		changes[i].New = row
	}
	return changes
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

// admit reports whether the window of a row is open, and schedules the close with a key's first row.
func (c closer) admit(ctx *context, row value.Row, isFirst bool) bool {
	if c.closing == nil {
		return true
	}
	at := time.UnixMilli(plan.FloorDiv(row[c.closing.Slot].Micros(), 1000) + c.closing.AfterMs)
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
