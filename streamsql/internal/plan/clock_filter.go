package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// A ClockCondition is the comparison Time Op now() + Months + Micros.
type ClockCondition struct {
	Time   *expr.Expr // a timestamptz
	Op     string     // <, <=, > or >=
	Months int32
	Micros int64
	Slot   int // of Time in the input row

	ZoneUse expr.ZoneUse // of adding the interval
}

// Mirrored returns the comparison that has the same result for exchanged operands, or "".
func Mirrored(op string) string { return mirrored[op] }

// A ClockFilter has the rows of its input for as long as they meet some conditions on the wall clock.
//
// It counts as updating even if it only admits rows. A backfill admits them at other moments than the deployed release did, which is
// harmless only if everything downstream is derived from its present rows.
type ClockFilter struct {
	Common
	Conditions []ClockCondition

	in Relation
}

// NewClockFilter returns the node for the comparisons with now() in a WHERE clause. Their expressions refer to the columns of in.
func NewClockFilter(at Position, owner *Owner, in Relation, conditions []ClockCondition) *ClockFilter {
	f := &ClockFilter{Common: newCommon(at, owner, "now", in, in.Columns), in: in}
	for _, c := range conditions {
		c.Time = in.inline(c.Time)
		f.Conditions = append(f.Conditions, c)
	}
	return f
}

func (f *ClockFilter) carried() []*expr.Expr {
	return append(f.in.pick(f.needed(0, len(f.types))), each(f.Conditions, func(c ClockCondition) *expr.Expr { return c.Time })...)
}

func (f *ClockFilter) demand() error {
	f.in.read(f.carried())
	return nil
}

// arrange gives each row its own key, and thus its own timer. A key of the input is best, because an update then stays one change.
// Otherwise it is the whole row, with a time first, so that rows which arrive and expire together are neighbors on disk.
func (f *ClockFilter) arrange() {
	in := f.in.canonicalInput(nil, f.carried())
	time := slices.Min(each(f.Conditions, func(c ClockCondition) int { return in.slot(c.Time) }))
	in.Key, f.keys = slices.Concat(in.Columns[time:], in.Columns[:time]), f.in.keys()
	for _, key := range f.keys {
		if _, isCarried := indexes(f.carried(), f.in.pick(key)); isCarried {
			in = f.in.canonicalInput(f.in.pick(key), f.carried())
			break
		}
	}
	f.Inputs = []Input{in}
	for _, i := range f.needed(0, len(f.types)) {
		f.slots[i] = in.slot(f.in.Columns[i])
	}
	var texts []string
	for i := range f.Conditions {
		c := &f.Conditions[i]
		c.Slot = in.slot(c.Time)
		texts = append(texts, fmt.Sprintf("$%d %s now%+dmon%+dus", c.Slot, c.Op, c.Months, c.Micros))
	}
	slices.Sort(texts)
	f.Signature = fmt.Sprintf("while [%s] of %s", strings.Join(texts, " and "), in.Signature())
}
