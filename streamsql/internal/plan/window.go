package plan

import (
	"fmt"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// Windows defines tumbling, hopping or session windows. All lengths are in ms.
type Windows struct {
	Session       bool
	Size, Advance int64 // of a session, both are the gap
	Offset        int64 // from 0 to before Advance
}

func (w Windows) text() string {
	if w.Session {
		return fmt.Sprintf("session(%dms)", w.Size)
	}
	return fmt.Sprintf("hop(%dms, %dms, %dms)", w.Advance, w.Size, w.Offset)
}

// A Window appends window_start and window_end to each row, once per window that contains it. It has no state. An [Aggregate] that can
// use the engine's windows reads the Window's input instead.
type Window struct {
	Common
	Windows
	TimeSlot int

	in   Relation
	time *expr.Expr
	// If exact, a row is in a window precisely if its record's event time is in that window moved by shift ms.
	exact bool
	shift int64
}

// NewWindow returns the node for tumble, hop or session. time is an expression over the columns of in.
func NewWindow(at Position, owner *Owner, in Relation, time *expr.Expr, windows Windows) (*Window, error) {
	w := &Window{Common: newCommon(at, owner, "expand", in, in.Columns), Windows: windows, in: in, time: in.inline(time)}
	w.AppendOnly, w.types = in.AppendOnly(), append(w.types, time.Type, time.Type)
	c, ok := in.clock(w.time)
	switch {
	case w.Session && (!ok || c.min != c.max):
		return nil, at.Errorf("session needs rows that are never updated or deleted, and its time argument must be their event time; " +
			"pass a table without a primary key, and that table's WATERMARK column")
	case !ok && w.AppendOnly && w.watermarked:
		return nil, at.Errorf("this time column does not follow the WATERMARK column, so its windows would never close; " +
			"use the WATERMARK column, or group by date_trunc or date_bin to keep all groups open")
	case !ok:
		return w, nil
	}
	for i, e := range in.Columns {
		if inherited, ok := in.clock(e); ok {
			w.clocks[i] = inherited
		}
	}
	step := gcd(gcd(w.Size, w.Advance), w.Offset)
	if w.Session {
		step = 1
	}
	// The last value of the column in a window is at least one common step before its end. An hour of one-minute results therefore
	// closes with its last minute.
	w.shift = c.max - (gcd(step, c.step) - 1)
	w.exact = w.shift <= c.min
	id := digest(fmt.Sprint(at))
	w.clocks[w.start()] = clock{c.min, w.shift + w.Size - 1, step, id}
	w.clocks[w.start()+1] = clock{c.min - w.Size, w.shift - 1, step, id}
	return w, nil
}

// start returns the logical column of window_start, which window_end follows.
func (w *Window) start() int { return len(w.in.Columns) }

func (w *Window) carried() []*expr.Expr { return append(w.in.pick(w.needed(0, w.start())), w.time) }

func (w *Window) demand() error {
	if w.Session {
		return w.At.Errorf("this use of session is not supported; the query must group by window_start or window_end, and cannot " +
			"have a DISTINCT aggregate such as count(DISTINCT x). It also cannot use window_start or window_end in WHERE or in an " +
			"aggregate's argument, because they are known only after the rows are grouped")
	}
	w.in.read(w.carried())
	return nil
}

func (w *Window) arrange() {
	in := w.in.canonicalInput(nil, w.carried())
	for _, i := range w.needed(0, w.start()) {
		w.slots[i] = in.slot(w.in.Columns[i])
	}
	w.slots[w.start()], w.slots[w.start()+1] = len(in.Columns), len(in.Columns)+1
	w.Inputs, w.TimeSlot = []Input{in}, in.slot(w.time)
	w.Signature = fmt.Sprintf("%s on $%d of %s", w.text(), w.TimeSlot, in.Signature())
}

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
