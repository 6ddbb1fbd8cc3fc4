package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// The sides of a join.
const (
	Left = iota
	Right
)

// JoinKind says which unmatched rows a join keeps. The binder turns a right join into a left one.
type JoinKind string

// The kinds of join.
const (
	InnerJoin JoinKind = "inner"
	LeftJoin  JoinKind = "left"
	FullJoin  JoinKind = "full"
)

// Keeps reports whether an unmatched row of a side is in the result.
func (k JoinKind) Keeps(side int) bool { return k == FullJoin || k == LeftJoin && side == Left }

// JoinMethod is the operator that computes a join.
type JoinMethod string

// The join methods.
const (
	Retracting JoinMethod = "unbounded retracting" // keeps all current rows of both sides
	Forever    JoinMethod = "unbounded appending"  // an inner join of append-only rows
	Interval   JoinMethod = "interval"             // append-only rows whose event times are a bounded distance apart
	AsOf       JoinMethod = "as-of"                // the version of a table's row at the left row's event time
	Lookup     JoinMethod = "lookup"               // the current row of a table
)

// A Join has the columns of its left input and then those of its right input, both logically and physically.
//
// It is built in two steps, because WHERE can add to its condition: NewJoin and On, and then Seal, which derives its properties.
type Join struct {
	Common
	Kind         JoinKind
	Method       JoinMethod
	MinMs, MaxMs int64        // Interval: bounds of the right event time minus the left one
	KeySlots     [2][]int     // the key in the rows of each side
	Conditions   []*expr.Expr // what a physical pair must satisfy besides having equal keys

	sides      [2]Relation
	conditions []*expr.Expr    // over the logical columns
	key        [2][]*expr.Expr // over the columns of each side
	asOf       *expr.Expr      // over the columns of the left side
	equal      equalColumns
	sealed     bool
}

// NewJoin returns a join without a condition.
func NewJoin(at Position, owner *Owner, kind JoinKind, left, right Relation) *Join {
	common := newCommon(at, owner, "join", left, slices.Concat(left.Columns, right.Columns))
	return &Join{Common: common, Kind: kind, sides: [2]Relation{left, right}}
}

// On adds a condition on the join's logical columns.
func (j *Join) On(condition *expr.Expr) {
	for _, c := range conjuncts(condition) {
		if side, ok := j.sideOf(c); !ok || j.Kind.Keeps(side) || !j.pushDown(side, c) {
			j.conditions = append(j.conditions, c)
		}
	}
}

func (j *Join) takeFilter(c *expr.Expr) bool {
	if j.sealed {
		return false
	}
	if j.Kind == InnerJoin {
		j.On(c)
		return true
	}
	side, ok := j.sideOf(c)
	return ok && !j.Kind.Keeps(1-side) && j.pushDown(side, c)
}

func (j *Join) pushDown(side int, c *expr.Expr) bool {
	if side == Right && j.isTemporal() {
		return false
	}
	j.sides[side] = j.sides[side].Where(j.relativeTo(side, c))
	return true
}

// first returns the first logical column of a side.
func (j *Join) first(side int) int { return side * len(j.sides[Left].Columns) }

// sideOf returns the one side that e refers to.
func (j *Join) sideOf(e *expr.Expr) (side int, ok bool) {
	switch columns := columnsOf(e); {
	case len(columns) == 0:
		return Left, false
	case columns[0] >= j.first(Right):
		return Right, true
	default:
		return Left, columns[len(columns)-1] < j.first(Right)
	}
}

func (j *Join) relativeTo(side int, e *expr.Expr) *expr.Expr {
	return mapColumns(e, func(c *expr.Expr) *expr.Expr { return expr.Column(c.Index-j.first(side), c.Type) })
}

// absolute is the inverse of relativeTo.
func (j *Join) absolute(side int, e *expr.Expr) *expr.Expr {
	return mapColumns(e, func(c *expr.Expr) *expr.Expr { return expr.Column(c.Index+j.first(side), c.Type) })
}

// equality splits a condition of the form left = right into expressions over the columns of each side.
func (j *Join) equality(c *expr.Expr) (operands [2]*expr.Expr, ok bool) {
	if c.Op != "=" {
		return operands, false
	}
	for _, arg := range c.Args {
		if side, ok := j.sideOf(arg); ok {
			operands[side] = j.relativeTo(side, arg)
		}
	}
	return operands, operands[Left] != nil && operands[Right] != nil
}

func (j *Join) seal() error {
	if j.sealed {
		return nil
	}
	j.sealed = true
	for _, side := range j.sides {
		if err := side.Seal(); err != nil {
			return err
		}
	}
	defer j.classify() // it needs the key
	left, right := j.sides[Left].From.Info(), j.sides[Right].From.Info()
	if j.isTemporal() {
		return j.sealTemporal()
	}
	switch {
	case j.findTimeBounds():
		j.Method = Interval
	case left.AppendOnly && right.AppendOnly && j.Kind == InnerJoin:
		j.Method = Forever
	default:
		j.Method = Retracting
	}
	j.AppendOnly, j.watermarked = j.Method != Retracting, left.watermarked && right.watermarked
	if j.Method == Interval && j.Kind != FullJoin { // a pair has the time of its left row
		j.inheritClocks(Left, 0, 0)
	}
	if j.Method == Interval && j.Kind == InnerJoin {
		j.inheritClocks(Right, -j.MaxMs, -j.MinMs)
	}
	j.conditions = slices.DeleteFunc(j.conditions, func(c *expr.Expr) bool {
		operands, ok := j.equality(c)
		if ok {
			j.key[Left], j.key[Right] = append(j.key[Left], operands[Left]), append(j.key[Right], operands[Right])
		}
		return ok
	})
	return nil
}

// IsFinal reports whether the node waits for the watermark before it calls a row unmatched, instead of retracting that later.
func (j *Join) IsFinal() bool { return j.Method == Interval }

// inheritClocks copies the clocks of a side. A pair's event time is from earliest to latest ms after that of the side's row.
func (j *Join) inheritClocks(side int, earliest, latest int64) {
	for i, e := range j.sides[side].Columns {
		if c, ok := j.sides[side].clock(e); ok {
			if c.window != "" { // the sides of a self-join are in different windows
				c.window = digest(fmt.Sprint(c.window, side))
			}
			c.min, c.max = c.min+earliest, c.max+latest
			j.clocks[j.first(side)+i] = c
		}
	}
}

func (j *Join) neededOf(side int) []int {
	return j.needed(j.first(side), j.first(side)+len(j.sides[side].Columns), j.conditions...)
}

func (j *Join) carried(side int) []*expr.Expr {
	r := j.sides[side]
	exprs := append(r.pick(j.neededOf(side)), r.inlineAll(j.key[side])...)
	if j.Method == AsOf { // without its time, a version that repeats the previous values would not count as a change
		exprs = append(exprs, j.versionTime(side))
	}
	return exprs
}

func (j *Join) demand() error {
	for side := range j.sides {
		j.sides[side].read(j.carried(side))
	}
	return nil
}

func (j *Join) arrange() {
	offset := 0
	for side, r := range j.sides {
		key := r.inlineAll(j.key[side])
		in := r.canonicalInput(key, j.carried(side))
		in.SkipsNullKey, in.readsTopic = !j.Kind.Keeps(side), j.Method == Lookup && side == Right
		for _, i := range j.neededOf(side) {
			j.slots[j.first(side)+i] = offset + in.slot(r.Columns[i])
		}
		j.Inputs, j.KeySlots[side], offset = append(j.Inputs, in), each(key, in.slot), len(in.Columns)
	}
	j.Conditions = each(j.conditions, j.physical)
	for side, r := range j.sides {
		if j.Kind.Keeps(1-side) || !j.matchesOnce(1-side) {
			continue
		}
		for _, key := range r.keys() {
			j.keys = append(j.keys, each(key, func(i int) int { return j.first(side) + i }))
		}
	}
	j.keys = j.keys[:min(len(j.keys), maxKeys)]
	j.deriveEqualKeys()
	method := string(j.Method)
	if j.Method == Interval {
		method += fmt.Sprintf("(%dms, %dms)", j.MinMs, j.MaxMs)
	} else if j.Method == AsOf {
		method += fmt.Sprintf("($%d, $%d)", j.TimeSlot(Left), j.TimeSlot(Right))
	}
	// The order of the conditions decides whether a pair fails, and so whether it counts as a match.
	conditions := strings.Join(each(j.Conditions, (*expr.Expr).String), " and ")
	j.Signature = fmt.Sprintf("%s %s join [%s] of %s; %s", method, j.Kind, conditions, j.Inputs[Left].Signature(), j.Inputs[Right].Signature())
}

// maxKeys limits the candidate keys of a join, which could otherwise double with each level of self-joins.
const maxKeys = 16

// matchesOnce reports whether a side has at most one row per join key.
func (j *Join) matchesOnce(side int) bool {
	r := j.sides[side]
	joined := each(r.inlineAll(j.key[side]), unwidened)
	return slices.ContainsFunc(r.keys(), func(key []int) bool {
		_, all := indexes(joined, r.pick(key))
		return all
	})
}
