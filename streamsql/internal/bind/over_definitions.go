package bind

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// PostgreSQL's FRAMEOPTION bits.
const (
	explicitFrame  = 0x1
	rangeFrame     = 0x2
	rowsFrame      = 0x4
	frameBetween   = 0x10
	fromUnbounded  = 0x20
	fromCurrentRow = 0x200
	toCurrentRow   = 0x400
	fromPreceding  = 0x800

	supportedFrames = explicitFrame | rangeFrame | rowsFrame | frameBetween | fromUnbounded | fromCurrentRow | toCurrentRow | fromPreceding
)

// expandWindowNames replaces each name from the WINDOW clause of q by its definition.
func (b *binder) expandWindowNames(q *ast.SelectStmt) error {
	named := map[string]*ast.WindowDef{}
	for _, n := range q.WindowClause {
		w := n.GetWindowDef()
		if named[w.Name] != nil {
			return b.fail(w, "window %s is defined twice; rename one", w.Name)
		}
		if err := b.extendWindow(w, w.Refname, named); err != nil {
			return err
		}
		named[w.Name] = w
	}
	for _, call := range callsWithOver(q) {
		if w := call.Over; named[w.Name] != nil {
			call.Over = named[w.Name]
		} else if err := b.extendWindow(w, cmp.Or(w.Name, w.Refname), named); err != nil {
			return err
		}
	}
	return nil
}

// extendWindow gives w the clauses of the window with a name, unless that is empty.
func (b *binder) extendWindow(w *ast.WindowDef, name string, named map[string]*ast.WindowDef) error {
	base := named[name]
	switch {
	case name == "":
		return nil
	case base == nil:
		return b.fail(w, "window %s does not exist; define it with WINDOW %[1]s AS (...), before any window that extends it", name)
	case base.FrameOptions&explicitFrame != 0:
		return b.fail(w, "window %s has a frame, so it cannot be extended; write OVER %[1]s without parentheses", name)
	case len(w.PartitionClause) > 0, len(w.OrderClause) > 0 && len(base.OrderClause) > 0:
		return b.fail(w, "the PARTITION BY and ORDER BY of window %s cannot be replaced; define another window", name)
	}
	w.PartitionClause, w.OrderClause = base.PartitionClause, slices.Concat(base.OrderClause, w.OrderClause)
	w.Refname = "" // a subquery can be bound twice
	return nil
}

func (s *scope) windowKeys(w *ast.WindowDef) ([]*expr.Expr, []plan.SortKey, error) {
	return orderKeys(w.PartitionClause, w.OrderClause, func(n *ast.Node) (*expr.Expr, error) { return s.bindIn(orderClause, n) })
}

func (b *binder) frame(w *ast.WindowDef) (f plan.Frame, err error) {
	f.Range = w.FrameOptions&rangeFrame != 0
	switch {
	case w.FrameOptions&^supportedFrames != 0:
		err = errors.New("a window frame must end at the current row, and cannot use GROUPS or EXCLUDE; write ROWS or RANGE BETWEEN ... " +
			"PRECEDING AND CURRENT ROW, or use an interval join")
	case w.FrameOptions&fromUnbounded != 0:
		f.Preceding = plan.Unbounded
	case w.FrameOptions&fromCurrentRow != 0:
	case !f.Range:
		f.Preceding, err = b.precedingRows(w.StartOffset)
	case len(w.OrderClause) > 1:
		err = errors.New("RANGE with an interval allows only one ORDER BY column; remove the others")
	default:
		f.Preceding, err = b.precedingMicros(w.StartOffset)
	}
	return f, b.locate(w, err)
}

func (b *binder) precedingRows(n *ast.Node) (int64, error) {
	v, err := b.constant(n, bigintType)
	if err == nil && (v.IsNull() || v.Int() < 0 || v.Int() > math.MaxInt32) {
		err = b.fail(n, "OVER sees only earlier rows; use a number from 0 to %d", math.MaxInt32)
	}
	return v.Int(), err
}

func (b *binder) precedingMicros(n *ast.Node) (int64, error) {
	v, err := b.constant(n, intervalType)
	if err != nil {
		return 0, err
	}
	if !v.IsNull() {
		if d, ok := plan.Duration(v); ok && d >= 0 {
			return d.Microseconds(), nil
		}
	}
	return 0, b.fail(n, "a frame has a fixed length; use an interval from 0 to %.0f days, without months", plan.MaxDuration.Hours()/24)
}
