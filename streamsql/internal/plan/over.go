package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// A Frame selects the rows of a partition that a function with OVER sees. It ends at the current row.
type Frame struct {
	Range     bool  // it includes the row's peers, which sort equally
	Preceding int64 // rows or, with Range, microseconds; or Unbounded
}

// Unbounded is the Preceding of a frame that starts at the first row.
const Unbounded = -1

func (f Frame) text() string {
	unit := "rows"
	if f.Range {
		unit = "us"
	}
	if f.Preceding == Unbounded {
		return "all " + unit
	}
	return fmt.Sprint(f.Preceding, " ", unit)
}

// An OverCall is an aggregate of a frame, or lag, whose frame starts at the row that it returns.
type OverCall struct {
	Aggregate *expr.Aggregate // nil for lag
	Frame     Frame
	Args      []*expr.Expr // lag has its default as a second one
	Slots     []int        // of Args in the input row
}

func (c OverCall) text() string {
	name := "lag"
	if c.Aggregate != nil {
		name = c.Aggregate.Name
	}
	slots := each(c.Slots, func(slot int) string { return fmt.Sprint("$", slot) })
	return fmt.Sprintf("%s(%s) in %s", name, strings.Join(slots, ", "), c.Frame.text())
}

// An Over appends to each row the results of the functions with one PARTITION BY and ORDER BY. Its logical columns are those of its input
// and then the calls. Its physical rows are those of its Input, and then the results of Calls.
type Over struct {
	Common
	Order   []SortKey // the first is the event time
	ShiftMs int64     // the time of a record minus that column
	Calls   []OverCall
	Closing *Closing // set if the partition includes a window bound

	in        Relation
	partition []*expr.Expr
	calls     []OverCall // by logical column, including those that nothing reads
}

// NewOver returns the node for lag and aggregates with OVER. Its expressions refer to the columns of in.
func NewOver(at Position, owner *Owner, in Relation, partition []*expr.Expr, order []SortKey, calls []OverCall) (*Over, error) {
	o := &Over{Common: newCommon(at, owner, "over", in, in.Columns), in: in, partition: in.inlineAll(partition)}
	for _, key := range order {
		key.Expr = in.inline(key.Expr)
		o.Order = append(o.Order, key)
	}
	by, ok := in.clock(o.Order[0].Expr)
	_, followsNow := in.From.(*ClockFilter)
	switch {
	case followsNow:
		return nil, at.Errorf("OVER needs append-only rows, but a comparison with now() removes rows as time passes; " +
			"move the comparison to a query around this one")
	case !in.AppendOnly():
		return nil, at.Errorf("OVER needs append-only rows, because one change could alter all later results; " +
			"use a table without a primary key or windows with EMIT ON WINDOW CLOSE, or join a grouped subquery")
	case !ok || by.min != by.max || o.Order[0].Descending:
		return nil, at.Errorf("OVER must be ordered by ascending event time; begin its ORDER BY with the WATERMARK column, or with " +
			"window_start or window_end of a view with EMIT ON WINDOW CLOSE. If the query has a regular join, IN or EXISTS, move " +
			"that to a query around this one")
	}
	o.AppendOnly, o.ShiftMs = true, by.min
	for i, e := range in.Columns {
		if c, ok := in.clock(e); ok {
			o.clocks[i] = c
		}
	}
	if i, c := in.closing(o.partition); i >= 0 {
		o.Closing = &Closing{FromMs: c.min, AfterMs: c.max + 1, Final: true, bound: o.partition[i]}
	}
	for _, c := range calls {
		result := c.Args[0].Type
		if c.Aggregate != nil {
			result = c.Aggregate.Type
		}
		c.Args = in.inlineAll(c.Args)
		o.calls, o.types = append(o.calls, c), append(o.types, result)
	}
	return o, nil
}

// IsFinal reports that the node waits for the watermark, and never revises a row.
func (o *Over) IsFinal() bool { return true }

func (o *Over) neededCalls() []int { return o.needed(len(o.in.Columns), len(o.types)) }

func (o *Over) carried() []*expr.Expr {
	exprs := slices.Concat(o.in.pick(o.needed(0, len(o.in.Columns))), o.partition, each(o.Order, func(k SortKey) *expr.Expr { return k.Expr }))
	for _, i := range o.neededCalls() {
		exprs = append(exprs, o.calls[i].Args...)
	}
	return exprs
}

func (o *Over) demand() error {
	o.in.read(o.carried())
	return nil
}

func (o *Over) arrange() {
	in, width := o.in.canonicalInput(o.partition, o.carried()), len(o.in.Columns)
	o.Inputs, o.keys = []Input{in}, o.in.keys()
	for _, i := range o.needed(0, width) {
		o.slots[i] = in.slot(o.in.Columns[i])
	}
	byText := map[string][]int{}
	for _, i := range o.neededCalls() {
		c := &o.calls[i]
		c.Slots = each(c.Args, in.slot)
		byText[c.text()] = append(byText[c.text()], i)
	}
	texts := slices.Sorted(maps.Keys(byText))
	for n, text := range texts {
		o.Calls = append(o.Calls, o.calls[byText[text][0]])
		for _, i := range byText[text] {
			o.slots[width+i] = len(in.Columns) + n
		}
	}
	extent := o.Closing.arrange(in)
	keepsState := func(c OverCall) bool {
		return c.Frame.Preceding == Unbounded || (!c.Frame.Range && c.Frame.Preceding > 0)
	}
	if o.Closing == nil && !slices.ContainsFunc(o.Calls, keepsState) {
		extent = "expiring"
	}
	order := strings.Join(arrangeOrder(o.Order, in), " ")
	o.Signature = fmt.Sprintf("%s over [%s] along [%s]%+dms of %s", extent, strings.Join(texts, ", "), order, o.ShiftMs, in.Signature())
}
