package bind

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// Subqueries in expressions become joins with a relation that has at most one match for each row.

func isSubquery(n *ast.Node) bool { return n.GetSubLink() != nil }

// filter applies the conjuncts of WHERE or HAVING, and seals the joins. Conditions with subqueries come last, so that their joins
// store fewer rows.
func (s *scope) filter(c clause, conditions []*ast.Node) error {
	s.clause = c
	var timed, later []*ast.Node
	for _, n := range conditions {
		if c == whereClause && s.usesNow(n) {
			timed = append(timed, n)
		} else if len(find(n.ProtoReflect(), isSubquery)) > 0 {
			later = append(later, n)
		} else if err := s.where(s.condition(c, n)); err != nil {
			return err
		}
	}
	if err := s.filterByClock(timed); err != nil {
		return err
	}
	for _, n := range later {
		if err := s.filterBySubquery(n); err != nil {
			return s.locate(n, err)
		}
	}
	return s.relation.Seal()
}

func (s *scope) where(condition *expr.Expr, err error) error {
	if err == nil {
		s.relation = s.relation.Where(condition)
	}
	return err
}

func conjuncts(n *ast.Node) (all []*ast.Node) {
	if n != nil && n.GetBoolExpr().GetBoolop() != ast.BoolExprType_AND_EXPR {
		return []*ast.Node{n}
	}
	for _, arg := range n.GetBoolExpr().GetArgs() {
		all = append(all, conjuncts(arg)...)
	}
	return all
}

func (s *scope) filterBySubquery(n *ast.Node) error {
	link, negated := n.GetSubLink(), n.GetBoolExpr().GetBoolop() == ast.BoolExprType_NOT_EXPR
	if negated {
		link = n.GetBoolExpr().Args[0].GetSubLink()
	}
	switch kind, op := link.GetSubLinkType(), builtinName(link.GetOperName()); {
	case kind == ast.SubLinkType_ANY_SUBLINK && (op == "" || op == "="):
		return s.in(link, negated)
	case kind == ast.SubLinkType_ALL_SUBLINK && op == "<>":
		return s.in(link, !negated)
	case kind == ast.SubLinkType_EXISTS_SUBLINK && !negated:
		return s.where(s.scalarSubquery(link, asCondition))
	}
	comparison := n.GetAExpr()
	op := builtinName(comparison.GetName())
	if comparison.GetKind() != ast.A_Expr_Kind_AEXPR_OP || comparison.Lexpr == nil || !slices.Contains(comparisons, op) {
		return s.where(s.condition(s.clause, n))
	}
	operands, err := tryEach([]*ast.Node{comparison.Lexpr, comparison.Rexpr}, func(n *ast.Node) (*expr.Expr, error) {
		if isSubquery(n) {
			return s.scalarSubquery(n.GetSubLink(), asOperand)
		}
		return s.bindIn(s.clause, n)
	})
	if err != nil {
		return err
	}
	return s.where(expr.Call(op, operands...))
}

var comparisons = []string{"=", "<>", "<", "<=", ">", ">="}

// attach joins the relation of s with r, and returns the join and references to the columns of r.
func (s *scope) attach(link *ast.SubLink, kind plan.JoinKind, r plan.Relation) (_ *plan.Join, _ []*expr.Expr, err error) {
	if err := s.relation.Seal(); err != nil {
		return nil, nil, err
	}
	j, width := plan.NewJoin(s.positionOf(link), s.owner, kind, s.relation, r), len(s.relation.Columns)
	s.relation, err = s.add(j)
	return j, s.relation.Columns[width:], err
}

func oneColumn(r *result, err error) (plan.Relation, error) {
	if err != nil {
		return plan.Relation{}, err
	}
	if len(r.names) != 1 {
		err = fmt.Errorf("this subquery has %d columns; select one, or join it in FROM", len(r.names))
	}
	return r.relation, err
}

// in filters by IN or NOT IN, through a join with the subquery's distinct values, and with the keys of its correlation.
func (s *scope) in(link *ast.SubLink, negated bool) error {
	operand, err := s.bindIn(s.clause, link.Testexpr)
	if err != nil {
		return err
	}
	sub, err := s.sublink(link)
	values, err := oneColumn(sub.result, err)
	if err != nil {
		return err
	}
	if sub.isOneGroup && len(sub.keys) > 0 { // it has a value even for the keys without a group
		return errors.New("this subquery has one row for each outer row; compare with = or <> instead of IN")
	}
	// The values are converted before DISTINCT, since different ones can become equal.
	pair, err := expr.Unify(operand, values.Columns[0])
	kind := plan.InnerJoin
	if err == nil && negated {
		kind = plan.LeftJoin
		pair, err = tryEach(pair, notNull)
	}
	if err != nil {
		return err
	}
	values.Columns = slices.Concat(pair[1:], sub.keys)
	if values, err = s.distinct(s.positionOf(link), values); err != nil {
		return err
	}
	j, found, err := s.attach(link, kind, values)
	if err != nil {
		return err
	}
	if err := equate(j, slices.Concat(pair[:1], sub.outer), found); err != nil || !negated {
		return err
	}
	return s.where(expr.Call("is null", found[0]))
}

// equate adds the equalities of two lists to the condition of a join.
func equate(j *plan.Join, left, right []*expr.Expr) error {
	for i := range left {
		equal, err := expr.Call("=", left[i], right[i])
		if err != nil {
			return err
		}
		j.On(equal)
	}
	return nil
}

// notNull makes a NULL operand of NOT IN a failure. Its effect in SQL depends on all keys at once, which a partitioned join cannot see.
func notNull(e *expr.Expr) (*expr.Expr, error) {
	f := &expr.Function{Name: "not in", Args: []value.Type{e.Type}, Result: e.Type, Eval: func(args []value.Value) (value.Value, error) {
		if args[0].IsNull() {
			return args[0], errors.New("NOT IN with a subquery cannot compare NULL; add IS NOT NULL for the compared value to both " +
				"the query and the subquery")
		}
		return args[0], nil
	}}
	return f.Call(e)
}

// A subqueryUse says which rows the caller will filter out, so that an inner join may suffice.
type subqueryUse uint8

const (
	asValue     subqueryUse = iota // none
	asOperand                      // those for which it is NULL; the caller seals the join, which takes the comparison as its condition
	asCondition                    // those for which EXISTS is false
)

// scalarSubquery returns the value of a scalar subquery or of EXISTS.
func (s *scope) scalarSubquery(link *ast.SubLink, use subqueryUse) (_ *expr.Expr, err error) {
	isExists := link.SubLinkType == ast.SubLinkType_EXISTS_SUBLINK
	switch {
	case !s.clause.subqueries:
		return nil, fmt.Errorf("%s cannot contain a subquery; join it in FROM", s.clause.name)
	case !isExists && link.SubLinkType != ast.SubLinkType_EXPR_SUBLINK:
		return nil, errors.New("a subquery with IN, = ANY or <> ALL is supported only in WHERE or HAVING, alone or joined by AND, " +
			"and other forms of ANY, ALL and ARRAY do not support a subquery; use EXISTS or a LEFT JOIN, or compare with min or max")
	}
	sub, err := s.sublink(link)
	r := plan.Relation{}
	if !isExists {
		r, err = oneColumn(sub.result, err)
	}
	switch {
	case err != nil:
		return nil, err
	case len(sub.keys) > 0 && s.caseDepth > 0:
		return s.guardedValue(sub)
	case len(sub.keys) > 0:
		return s.correlatedValue(sub, use == asCondition)
	case isExists:
		if r, err = s.exists(link, sub.relation); err != nil {
			return nil, err
		}
	}
	r, otherwise, err := singleRow(r)
	if err != nil {
		return nil, err
	}
	if use == asOperand && otherwise.IsNull() {
		_, columns, err := s.attach(link, plan.InnerJoin, r)
		if err != nil {
			return nil, err
		}
		return columns[0], nil
	}
	return s.attachValue(sub, r, otherwise)
}

// attachValue joins every row of s with the one value that r has for its keys, which is otherwise while r has no such row.
func (s *scope) attachValue(sub sublink, r plan.Relation, otherwise value.Value) (_ *expr.Expr, err error) {
	e, failure := r.Columns[0], expr.Null()
	r.Columns = []*expr.Expr{trueConstant, e}
	canFail := sub.link.SubLinkType == ast.SubLinkType_EXPR_SUBLINK || len(sub.keys) > 0
	if canFail && e.Op != expr.OpColumn {
		if r.Columns, failure, err = deferFailure(e, len(s.relation.Columns)); err != nil {
			return nil, err
		}
	}
	r.Columns = append(r.Columns, sub.keys...)
	columns, err := s.attachByKeys(sub, plan.LeftJoin, r)
	if err != nil {
		return nil, err
	}
	failed, err := expr.Call("not", columns[0])
	if err != nil {
		return nil, err
	}
	return expr.Call("case", columns[0], columns[1], failed, failure, expr.Const(otherwise, columns[1].Type))
}

// deferFailure returns columns for the value e of a subquery that never fail, since an absent row would look like a subquery without
// input. They are whether e succeeds, its value if so, and else the columns that it reads. The latter are NULL on success, so that only a
// new value is a change. failure computes e from them, and so raises its error, in a row that has the columns from position first.
func deferFailure(e *expr.Expr, first int) (columns []*expr.Expr, failure *expr.Expr, err error) {
	succeeds := expr.Succeeds(e)
	result, err := expr.Call("case", succeeds, e, expr.Null())
	columns = []*expr.Expr{succeeds, result}
	failure = e.Rewrite(func(part *expr.Expr) *expr.Expr {
		if part.Op != expr.OpColumn || err != nil {
			return nil
		}
		var operand *expr.Expr
		operand, err = expr.Call("case", succeeds, expr.Null(), part)
		columns = append(columns, operand)
		return expr.Column(first+len(columns)-1, part.Type)
	})
	return columns, failure, err
}

// exists returns count(*) > 0 of a subquery.
func (s *scope) exists(link *ast.SubLink, rows plan.Relation) (r plan.Relation, err error) {
	count, _ := expr.NewAggregate("count", trueConstant.Type)
	calls := []plan.Call{{Aggregate: count, Arg: trueConstant}}
	if r, err = s.add(plan.NewAggregate(s.positionOf(link), s.owner, rows, nil, calls, false)); err == nil {
		r.Columns[0], err = expr.Call(">", r.Columns[0], expr.Const(value.NewBigInt(0), bigintType))
	}
	return r, err
}

// singleRow checks that a subquery has at most one row. It returns a relation with its value, and the value while that has no row. Outer
// rows can arrive before an aggregate has emitted anything, and a count is 0 until then.
func singleRow(r plan.Relation) (_ plan.Relation, otherwise value.Value, err error) {
	switch n := r.From.(type) {
	case *plan.Top:
		if n.LeavesOneRow(r.Filters) {
			return r, otherwise, nil
		}
	case *plan.Aggregate:
		if empty, ok := n.EmptyRow(); ok {
			n.ReadWithDefault()
			return valueOfGroup(r, empty)
		}
	}
	return r, otherwise, errors.New("this subquery could have several rows; select an aggregate without GROUP BY, or add ORDER BY and LIMIT 1")
}

// valueOfGroup moves the filters on an aggregate into its one column, and computes that column for the row of an empty group.
func valueOfGroup(r plan.Relation, empty value.Row) (_ plan.Relation, otherwise value.Value, err error) {
	e := r.Columns[0]
	for _, filter := range slices.Backward(r.Filters) {
		if e, err = expr.Call("case", filter, e, expr.Null()); err != nil {
			return r, otherwise, err
		}
	}
	r.Filters, r.Columns = nil, []*expr.Expr{e}
	// A failure, as of count(a) / count(b), leaves NULL: outer rows often arrive before the first result.
	if v, err := expr.Compile(e)(empty); err == nil {
		otherwise = v
	}
	return r, otherwise, nil
}
