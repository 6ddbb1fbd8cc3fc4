package bind

import (
	"errors"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A correlation has the equalities by which the WHERE of a subquery refers to the query directly around it. The subquery is computed once
// for all values of the inner operands, and joined on them.
type correlation struct {
	inner []*expr.Expr // over the relation of the subquery's scope
	outer []*expr.Expr // over that of the outer scope

	isValue bool // the subquery is not that of IN
}

const correlationRule = "only EXISTS, IN and a scalar aggregate can refer to the query directly around them, by conditions of WHERE " +
	"such as inner.k = outer.k; otherwise use a join"

// A sublink is a bound subquery in an expression.
type sublink struct {
	*result
	link        *ast.SubLink
	keys, outer []*expr.Expr // if it is correlated: the operands, over relation.From and over the outer relation
	isOneGroup  bool         // it is an aggregate without GROUP BY
}

func (s *scope) sublink(link *ast.SubLink) (sub sublink, err error) {
	q, inner := link.Subselect.GetSelectStmt(), s.nested()
	isExists := link.SubLinkType == ast.SubLinkType_EXISTS_SUBLINK
	inner.correlation = &correlation{isValue: isExists || link.SubLinkType == ast.SubLinkType_EXPR_SUBLINK}
	if isExists && keepsAnyFirstRow(q) {
		q.LimitCount = nil
	}
	if sub.result, err = inner.query(q); err == nil {
		sub.relation.Columns, err = typedAll(sub.relation.Columns)
	}
	if err != nil {
		return sub, err
	}
	sub.link, sub.keys, sub.outer = link, inner.relation.Select(inner.correlation.inner).Columns, inner.correlation.outer
	sub.isOneGroup = inner.grouped != nil && len(q.GroupClause) == 0
	return sub, nil
}

// keepsAnyFirstRow reports whether q has a LIMIT that leaves it a row if it has one. With ORDER BY, it is a top N in deployed plans.
func keepsAnyFirstRow(q *ast.SelectStmt) bool {
	return q.LimitCount.GetAConst().GetIval().GetIval() > 0 && q.LimitOffset == nil && len(q.SortClause) == 0
}

func (s *scope) isInnerColumn(n *ast.Node) bool {
	return isColumn(n) && s.hides(words(n.GetColumnRef().Fields))
}

func (s *scope) refersToOuter(n *ast.Node) bool {
	return len(find(n.ProtoReflect(), func(n *ast.Node) bool { return !s.isInnerColumn(n) && s.outer.isInnerColumn(n) })) > 0
}

// correlate moves the conjuncts of WHERE that refer to the outer query into s.correlation, and returns the others.
func (s *scope) correlate(q *ast.SelectStmt) (others []*ast.Node, err error) {
	for _, n := range conjuncts(q.WhereClause) {
		switch {
		case s.correlation == nil || !s.refersToOuter(n):
			others = append(others, n)
		case q.LimitCount != nil || len(q.DistinctClause) > 0 || len(callsWithOver(q)) > 0:
			err = errors.New("a subquery that refers to the outer query cannot have LIMIT, DISTINCT or OVER; " +
				"remove that, or join a subquery with DISTINCT ON")
		default:
			err = s.correlateBy(n)
		}
		if err != nil {
			return nil, s.locate(n, err)
		}
	}
	return others, nil
}

func (s *scope) correlateBy(n *ast.Node) error {
	e := n.GetAExpr()
	isEquality := e.GetKind() == ast.A_Expr_Kind_AEXPR_OP && builtinName(e.Name) == "=" && e.Lexpr != nil
	if !isEquality || len(find(n.ProtoReflect(), s.followsGrouping)) > 0 {
		return errors.New(correlationRule)
	}
	own, other := e.Lexpr, e.Rexpr
	if s.refersToOuter(own) {
		own, other = other, own
	}
	if len(find(other.ProtoReflect(), s.isInnerColumn)) > 0 {
		return errors.New(correlationRule)
	}
	inner, err := s.bindIn(whereClause, own)
	if err != nil {
		return err
	}
	outer, err := s.outer.bindIn(whereClause, other)
	if err != nil {
		return err
	}
	// The operands are converted before they are grouped, since different values can become equal.
	equal, err := expr.Call("=", inner, outer)
	if err == nil {
		c := s.correlation
		c.inner, c.outer = append(c.inner, equal.Args[0]), append(c.outer, equal.Args[1])
	}
	return err
}

// groupBy returns the distinct keys of an aggregate followed by the inner operands, which then refer to that aggregate. c may be nil.
func (c *correlation) groupBy(keys []*expr.Expr) []*expr.Expr {
	if c == nil {
		return keys
	}
	all, positions := deduplicated(slices.Concat(keys, c.inner))
	c.inner = positions[len(keys):]
	return all
}

// correlatedValue returns the value of a correlated subquery. With required, the caller drops the rows for which EXISTS is false.
func (s *scope) correlatedValue(sub sublink, required bool) (*expr.Expr, error) {
	r, isExists := sub.relation, sub.link.SubLinkType == ast.SubLinkType_EXISTS_SUBLINK
	aggregate, isAggregate := r.From.(*plan.Aggregate)
	switch {
	case s.ranked != nil:
		return nil, errors.New("a subquery that refers to the outer query cannot follow row_number or rank in the same query; " +
			"move the subquery ahead of that function in the select list, or select it in the enclosing query that limits the rank")
	case isExists && !sub.isOneGroup:
		return s.correlatedExists(sub, required)
	case !sub.isOneGroup:
		return nil, errors.New("this subquery could have several rows; select an aggregate without GROUP BY, or use a LEFT JOIN")
	case !isAggregate:
		return nil, errors.New("an aggregate subquery that refers to the outer query can contain other subqueries only in its WHERE; " +
			"move the inner subquery to the outer query")
	case isExists:
		r.Columns = []*expr.Expr{trueConstant}
	}
	results, _ := aggregate.EmptyRow()
	keys := make(value.Row, len(plan.All(aggregate).Columns)-len(results)) // nothing reads them
	r, otherwise, err := valueOfGroup(r, append(keys, results...))
	if err != nil {
		return nil, err
	}
	e, err := s.attachValue(sub, r, otherwise)
	if err != nil || !isExists {
		return e, err
	}
	return expr.Call("is true", e)
}

// guardedValue is correlatedValue inside CASE. The join computes the outer operands for every row, but they may fail only those that reach
// the subquery. So a failure gives the join a NULL, and is repeated where the value is used.
func (s *scope) guardedValue(sub sublink) (e *expr.Expr, err error) {
	operands := sub.outer
	sub.outer, err = tryEach(operands, func(operand *expr.Expr) (*expr.Expr, error) {
		if operand.Op == expr.OpColumn {
			return operand, nil
		}
		return expr.Call("case", expr.Succeeds(operand), operand, expr.Null())
	})
	if err == nil {
		e, err = s.correlatedValue(sub, false)
	}
	for _, operand := range operands {
		if err == nil && operand.Op != expr.OpColumn {
			falseOrFailure, _ := expr.Call("is distinct from", operand, operand) // it has been compared before
			e, err = expr.Call("case", falseOrFailure, expr.Null(), e)
		}
	}
	return e, err
}

// correlatedExists joins the distinct keys of a subquery. An inner join of append-only rows stays append-only.
func (s *scope) correlatedExists(sub sublink, required bool) (*expr.Expr, error) {
	r, kind := sub.relation, plan.LeftJoin
	if required {
		kind = plan.InnerJoin
	}
	r.Columns = sub.keys
	r, err := s.distinct(s.positionOf(sub.link), r)
	if err != nil {
		return nil, err
	}
	found, err := s.attachByKeys(sub, kind, r)
	if err != nil {
		return nil, err
	}
	return negateIf(true)(expr.Call("is null", found[0]))
}

// attachByKeys is like attach for a relation whose last columns are the keys of sub, if it has any. It seals the join.
func (s *scope) attachByKeys(sub sublink, kind plan.JoinKind, r plan.Relation) ([]*expr.Expr, error) {
	j, columns, err := s.attach(sub.link, kind, r)
	if err != nil {
		return nil, err
	}
	if err := equate(j, sub.outer, columns[len(columns)-len(sub.keys):]); err != nil {
		return nil, err
	}
	return columns, s.relation.Seal()
}
