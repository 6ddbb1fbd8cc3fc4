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

// ranking binds row_number or rank.
func (s *scope) ranking(n *ast.FuncCall) (*expr.Expr, error) {
	name := builtinName(n.Funcname)
	switch {
	case name != "row_number" && name != "rank" || len(n.Args) > 0 || n.AggStar || n.AggFilter != nil:
		return nil, errors.New("OVER is supported only for aggregates, lag, row_number() and rank(); " +
			"to read an earlier row, use lag, and to read later rows, use an interval join")
	case n.Over.FrameOptions&explicitFrame != 0:
		return nil, fmt.Errorf("%s ranks the whole partition; remove the frame", name)
	case !s.clause.rankings:
		return nil, fmt.Errorf("%s cannot contain %s; select it in a subquery in FROM", s.clause.name, name)
	case len(n.Over.OrderClause) == 0:
		return nil, fmt.Errorf("%s needs ORDER BY, because rows have no order of their own; order them by their time column", name)
	}
	partition, order, err := s.windowKeys(n.Over)
	if err != nil {
		return nil, err
	}
	// A computed partition becomes a column, so that it can be part of a key.
	s.ranked, _ = deduplicated(append(references(s.relation, len(s.relation.Columns)), partition...))
	s.relation = s.relation.Select(s.ranked)
	s.relation, err = s.add(plan.NewTop(s.positionOf(n), s.owner, s.relation, partition, order, name == "rank", s.emitOnClose))
	return s.reference(len(s.relation.Columns) - 1), err
}

// rankedColumn replaces an expression by the column of a ranking that has its value, if there is one.
func (s *scope) rankedColumn(e *expr.Expr) *expr.Expr {
	if i := plan.IndexOf(s.ranked, e); i >= 0 {
		return s.reference(i).Marked(e.Marks)
	}
	return e
}

// orderKeys binds the expressions that partition rows, and those that sort them.
func orderKeys(partitionBy, orderBy []*ast.Node, bind func(*ast.Node) (*expr.Expr, error)) ([]*expr.Expr, []plan.SortKey, error) {
	nodes := slices.Clone(partitionBy)
	for _, n := range orderBy {
		nodes = append(nodes, n.GetSortBy().Node)
	}
	exprs, err := tryEach(nodes, bind)
	if err == nil {
		exprs, err = comparableAll(exprs)
	}
	if err != nil {
		return nil, nil, err
	}
	var order []plan.SortKey
	for i, n := range orderBy {
		descending, nulls := n.GetSortBy().SortbyDir == ast.SortByDir_SORTBY_DESC, n.GetSortBy().SortbyNulls
		first := nulls == ast.SortByNulls_SORTBY_NULLS_FIRST || nulls == ast.SortByNulls_SORTBY_NULLS_DEFAULT && descending
		order = append(order, plan.SortKey{Expr: exprs[len(partitionBy)+i], Descending: descending, NullsFirst: first})
	}
	return exprs[:len(partitionBy)], order, nil
}

// distinctAndLimit projects the relation of s to the select list, and applies DISTINCT, ORDER BY and LIMIT.
func (s *scope) distinctAndLimit(q *ast.SelectStmt, targets []target) (r plan.Relation, err error) {
	var columns []*expr.Expr
	for _, t := range targets {
		columns = append(columns, s.rankedColumn(t.expr))
	}
	on, limited := q.DistinctClause, q.LimitCount != nil || q.LimitOffset != nil
	distinct := len(on) == 1 && on[0].GetNode() == nil
	if distinct {
		on = nil
	}
	switch {
	case len(q.SortClause) > 0 && !limited && len(on) == 0:
		return r, s.fail(q.SortClause[0], "the rows of a view have no order; remove ORDER BY, or add LIMIT to keep the first rows")
	case len(q.DistinctClause) == 0 && !limited:
		return s.relation.Select(columns), nil
	}
	if columns, err = typedAll(columns); err != nil {
		return r, err
	}
	partition, order, err := orderKeys(on, q.SortClause, func(n *ast.Node) (*expr.Expr, error) {
		e, err := s.sortKey(n, targets)
		if err != nil {
			return nil, s.locate(n, err)
		}
		i := plan.IndexOf(columns, e)
		switch {
		case i < 0 && distinct:
			return nil, s.fail(n, "with DISTINCT, rows can be sorted only by selected columns; select this one")
		case i < 0, columns[i].Marks&^e.Marks != 0 && !distinct:
			i, columns = len(columns), append(columns, e)
		}
		return expr.Column(i, e.Type).Marked(e.Marks), nil
	})
	switch r = s.relation.Select(columns); {
	case err != nil:
	case distinct:
		r, err = s.distinct(s.positionOf(q), r)
	case len(on) > 0:
		r, err = s.firstRows(plan.NewTop(s.positionOf(q), s.owner, r, partition, order, false, s.emitOnClose), 0, 1)
	}
	if err == nil && limited {
		r, err = s.limit(q, r, order)
	}
	if err != nil {
		return r, err
	}
	return r.Select(references(r, len(targets))), nil
}

// sortKey binds an item of ORDER BY or DISTINCT ON, in which an alias hides an input column.
func (s *scope) sortKey(n *ast.Node, targets []target) (*expr.Expr, error) {
	t, err := findTarget(targets, n)
	if t == nil && err == nil {
		t = &target{}
		t.expr, err = s.bindIn(orderClause, n)
	}
	if err != nil {
		return nil, err
	}
	return typed(s.rankedColumn(t.expr))
}

func (s *scope) limit(q *ast.SelectStmt, r plan.Relation, order []plan.SortKey) (plan.Relation, error) {
	ties := q.LimitOption == ast.LimitOption_LIMIT_OPTION_WITH_TIES
	switch {
	case q.LimitCount == nil || ties && q.LimitOffset != nil:
		return r, s.fail(q.LimitOffset, "OFFSET needs a fixed number of rows; use it with LIMIT")
	case len(order) == 0:
		return r, s.fail(q.LimitCount, "LIMIT needs ORDER BY, because rows have no order of their own; order them by their time column")
	}
	counts, err := tryEach([]*ast.Node{q.LimitOffset, q.LimitCount}, func(n *ast.Node) (int64, error) {
		if n == nil {
			return 0, nil
		}
		v, err := s.constant(n, bigintType)
		if err == nil && (v.IsNull() || v.Int() < 0 || v.Int() > plan.MaxTop) {
			err = s.fail(n, "a top N keeps at most %d rows; use a number from 0 to that", plan.MaxTop)
		}
		return v.Int(), err
	})
	if err != nil {
		return r, err
	}
	return s.firstRows(plan.NewTop(s.positionOf(q.LimitCount), s.owner, r, nil, order, ties, s.emitOnClose), counts[0], counts[1])
}

// firstRows adds t to the plan, and returns count of its rows after skipping some.
func (s *scope) firstRows(t *plan.Top, skip, count int64) (plan.Relation, error) {
	r, err := s.add(t)
	bound := func(op string, n int64) {
		condition, _ := expr.Call(op, r.Columns[len(r.Columns)-1], expr.Const(value.NewBigInt(n), bigintType)) // both are bigint
		r = r.Where(condition)
	}
	if bound("<=", skip+count); skip > 0 {
		bound(">", skip)
	}
	return r, err
}
