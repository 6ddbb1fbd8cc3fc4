package bind

import (
	"errors"
	"math"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

var errNow = errors.New("this use of now() is not supported; write a comparison with <, <=, >, >= or BETWEEN, such as ts > now() - " +
	"INTERVAL '1 hour', and put it in WHERE, alone or joined by AND. To replace OR, use CASE or coalesce on the side without now(). " +
	"To replace HAVING or ON, make the query a subquery, and compare in the outer WHERE. Anywhere else, use a timestamp column")

// maxYearsFromNow keeps the arithmetic of a plan.ClockFilter within the range of timestamps.
const maxYearsFromNow = 1000

// isNow reports whether n is current_timestamp, or now() unless the program has a function of that name.
func (b *binder) isNow(n *ast.Node) bool {
	if n.GetSqlvalueFunction().GetOp() == ast.SQLValueFunctionOp_SVFOP_CURRENT_TIMESTAMP {
		return true
	}
	call := n.GetFuncCall()
	return builtinName(call.GetFuncname()) == "now" && len(call.Args) == 0 && isPlain(call) && b.env.Functions["now"] == nil
}

func (b *binder) usesNow(n *ast.Node) bool {
	return n != nil && len(find(n.ProtoReflect(), b.isNow)) > 0
}

// filterByClock applies the conjuncts of WHERE that use now(), if there are any.
func (s *scope) filterByClock(nodes []*ast.Node) (err error) {
	var conditions []plan.ClockCondition
	compare := func(left *ast.Node, op string, right *ast.Node) error {
		if !s.usesNow(left) && !s.usesNow(right) { // the other bound of BETWEEN
			return s.where(s.call(op, left, right))
		}
		c, err := s.clockCondition(left, op, right)
		conditions = append(conditions, c)
		return err
	}
	for _, n := range nodes {
		e := n.GetAExpr()
		switch op := builtinName(e.GetName()); {
		case e.GetKind() == ast.A_Expr_Kind_AEXPR_BETWEEN:
			bounds := e.Rexpr.GetList().Items
			if err = compare(e.Lexpr, ">=", bounds[0]); err == nil {
				err = compare(e.Lexpr, "<=", bounds[1])
			}
		case e.GetKind() == ast.A_Expr_Kind_AEXPR_OP && e.Lexpr != nil && op != "=" && plan.Mirrored(op) != "":
			err = compare(e.Lexpr, op, e.Rexpr)
		default:
			err = errNow
		}
		if err != nil {
			return s.locate(n, err)
		}
	}
	if len(conditions) == 0 {
		return nil
	}
	if err = s.relation.Seal(); err == nil {
		s.relation, err = s.add(plan.NewClockFilter(s.positionOf(nodes[0]), s.owner, s.relation, conditions))
	}
	return err
}

func (s *scope) clockCondition(left *ast.Node, op string, right *ast.Node) (c plan.ClockCondition, err error) {
	if s.usesNow(left) {
		left, op, right = right, plan.Mirrored(op), left
	}
	if c, err = s.distanceFromNow(right); err != nil {
		return c, err
	}
	operand, err := s.bindIn(whereClause, left)
	if err != nil {
		return c, err
	}
	comparison, err := expr.Call(op, operand, expr.Column(0, value.Type{Kind: value.TimestampTZ})) // for its implicit cast
	if err == nil {
		c.Time, c.Op = comparison.Args[0], op
	}
	return c, err
}

// distanceFromNow returns a condition with the interval that an expression adds to now().
func (s *scope) distanceFromNow(n *ast.Node) (c plan.ClockCondition, _ error) {
	if s.isNow(n) {
		return c, nil
	}
	e := n.GetAExpr()
	sign := map[string]int32{"+": 1, "-": -1}[builtinName(e.GetName())]
	now, distance := e.GetLexpr(), e.GetRexpr()
	if sign > 0 && s.isNow(distance) {
		now, distance = distance, now
	}
	if e.GetKind() != ast.A_Expr_Kind_AEXPR_OP || sign == 0 || distance == nil || !s.isNow(now) {
		return c, errNow
	}
	if len(find(distance.ProtoReflect(), isColumn)) > 0 {
		return c, s.fail(distance, "only a constant interval can be on the side of now(); move columns to the other, as in ts + ttl > now()")
	}
	v, err := s.constant(distance, intervalType)
	if err != nil {
		return c, err
	}
	if !v.IsNull() {
		months, days, micros := v.Interval()
		if math.Abs(float64(months))/12+(math.Abs(float64(days))+math.Abs(float64(micros/value.Day)))/366 <= maxYearsFromNow {
			c.Months, c.Micros, c.ZoneUse = sign*months, int64(sign)*(int64(days)*value.Day+micros), expr.ShiftUse(v)
			return c, nil
		}
	}
	return c, s.fail(distance, "this distance from now() is out of range; use an interval of at most %d years", maxYearsFromNow)
}

func isColumn(n *ast.Node) bool { return n.GetColumnRef() != nil }
