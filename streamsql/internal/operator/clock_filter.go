package operator

import (
	"slices"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// maxCopies limits the copies of a row that one call admits or retracts, since its output is held in memory.
const maxCopies = 1000

// ClockFilter is the processor for comparisons with now(). It stores a row for as long as time can admit or retract it.
//
// The clock can go back, as when the task moves to another instance. It therefore never decides whether a retraction passes. A stored row
// has the number of its admitted copies as entry.Matches, and any other row has reached the state that it keeps for ever.
type ClockFilter struct {
	conditions clockConditions
	rows       *multiset
	timer      *stream.Timer
}

// NewClockFilter returns the constructor of a node's processor.
func NewClockFilter(node *plan.ClockFilter) func(*stream.Operator) *ClockFilter {
	return func(op *stream.Operator) *ClockFilter {
		op.ComputedOutput()
		f := &ClockFilter{conditions: node.Conditions, rows: newMultiset(op, "rows")}
		f.timer = op.WallTimer("change", func(ctx *context, _ string, at time.Time) error {
			return f.update(&pairing{ctx: ctx}, max(ctx.Now().UnixMilli(), at.UnixMilli()))
		})
		return f
	}
}

// Process applies a change.
func (f *ClockFilter) Process(ctx *context, r record) error {
	return f.apply(ctx, r.Value, ctx.Now().UnixMilli())
}

func (f *ClockFilter) apply(ctx *context, c Change, now int64) error {
	out := &pairing{ctx: ctx}
	if err := f.retract(out, c.Old); err != nil {
		return err
	}
	switch row := c.New; {
	case row == nil:
	case f.conditions.nextChange(row, now) != never:
		if err := f.rows.add(row, 1, f.stored(row).Matches); err != nil {
			return err
		}
	case f.conditions.hold(row, now):
		out.add(nil, row, nil)
	}
	return f.update(out, now)
}

func (f *ClockFilter) stored(row value.Row) entry {
	for e := range f.rows.all() {
		if slices.EqualFunc(e.Row, row, value.Identical) {
			return e
		}
	}
	return entry{}
}

func (f *ClockFilter) retract(out *pairing, row value.Row) error {
	if row == nil {
		return nil
	}
	e := f.stored(row)
	if e.Count == 0 {
		if f.conditions.hold(row, endOfClock) {
			out.add(row, nil, nil)
		}
		return nil
	}
	if e.Matches == e.Count {
		e.Matches--
		out.add(row, nil, nil)
	}
	return f.rows.add(row, -1, e.Matches)
}

// update admits and retracts the rows of the current key, and sets its timer.
func (f *ClockFilter) update(out *pairing, now int64) error {
	defer out.flush()
	earliest := int64(never)
	for e := range f.rows.all() {
		next, err := f.updateRow(out, e, now)
		if err != nil {
			return err
		}
		earliest = min(earliest, next)
	}
	if earliest == never {
		f.timer.Cancel()
	} else {
		f.timer.Set(time.UnixMilli(earliest))
	}
	return nil
}

// updateRow returns the time of the row's next update.
func (f *ClockFilter) updateRow(out *pairing, e entry, now int64) (next int64, err error) {
	var wanted int64
	if f.conditions.hold(e.Row, now) {
		wanted = e.Count
	}
	admitted := min(max(wanted, e.Matches-maxCopies), e.Matches+maxCopies)
	for range admitted - e.Matches {
		out.add(nil, e.Row, nil)
	}
	for range e.Matches - admitted {
		out.add(e.Row, nil, nil)
	}
	if next = f.conditions.nextChange(e.Row, now); admitted != wanted {
		next = now + 1
	}
	switch {
	case next == never:
		err = f.rows.add(e.Row, -e.Count, 0)
	case admitted != e.Matches:
		err = f.rows.add(e.Row, 0, admitted)
	}
	return next, err
}
