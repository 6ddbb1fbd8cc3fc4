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

func hasOver(n *ast.Node) bool { return n.GetFuncCall().GetOver() != nil }

// callsWithOver returns the functions with OVER in a select list.
func callsWithOver(q *ast.SelectStmt) (calls []*ast.FuncCall) {
	for _, t := range q.TargetList {
		for _, n := range find(t.ProtoReflect(), hasOver) {
			calls = append(calls, n.GetFuncCall())
		}
	}
	return calls
}

// isRunning reports whether a function with OVER is computed by a plan.Over.
func isRunning(n *ast.FuncCall) bool {
	name := builtinName(n.Funcname)
	return name == "lag" || (expr.IsAggregate(name) && !expr.IsOrdered(name))
}

// An ordering has the functions of a query with the same PARTITION BY and ORDER BY. They see tied rows in one order, as in PostgreSQL.
type ordering struct {
	partition []*expr.Expr
	order     []plan.SortKey
	nodes     []*ast.FuncCall
	calls     []plan.OverCall
}

func (o *ordering) text() string { return fmt.Sprint(o.partition, o.order) }

// runningFunctions adds a column for each lag and each aggregate with OVER. It precedes the rest of the select list, whose subqueries
// and rankings make the rows updating.
func (s *scope) runningFunctions(q *ast.SelectStmt) error {
	for _, w := range q.WindowClause { // also those that nothing uses
		if _, _, err := s.windowKeys(w.GetWindowDef()); err != nil {
			return s.locate(w, err)
		}
	}
	var orderings []*ordering
	for _, n := range callsWithOver(q) {
		if !isRunning(n) {
			continue
		}
		o, err := s.orderingOf(n)
		if err != nil {
			return s.locate(n, err)
		}
		call, err := s.overCall(n)
		if err != nil {
			return s.locate(n, err)
		}
		if i := slices.IndexFunc(orderings, func(other *ordering) bool { return other.text() == o.text() }); i >= 0 {
			o = orderings[i]
		} else {
			orderings = append(orderings, o)
		}
		o.nodes, o.calls = append(o.nodes, n), append(o.calls, call)
	}
	s.running = map[*ast.FuncCall]int{}
	for _, o := range orderings {
		for i, n := range o.nodes {
			s.running[n] = len(s.relation.Columns) + i
		}
		over, err := plan.NewOver(s.positionOf(o.nodes[0]), s.owner, s.relation, o.partition, o.order, o.calls)
		if err == nil {
			s.relation, err = s.add(over)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// overFunction binds a function with OVER.
func (s *scope) overFunction(n *ast.FuncCall) (*expr.Expr, error) {
	if !isRunning(n) {
		return s.ranking(n)
	}
	if column, ok := s.running[n]; ok {
		return s.reference(column), nil
	}
	return nil, fmt.Errorf("%s cannot contain OVER; select it in a subquery in FROM", s.clause.name)
}

func (s *scope) orderingOf(n *ast.FuncCall) (*ordering, error) {
	if len(n.Over.OrderClause) == 0 {
		return nil, errors.New("OVER needs ORDER BY, because the rows of a stream never end; order by the WATERMARK column, or, " +
			"for a total over all rows, join a subquery with GROUP BY")
	}
	partition, order, err := s.windowKeys(n.Over)
	return &ordering{partition: partition, order: order}, err
}

func (s *scope) overCall(n *ast.FuncCall) (call plan.OverCall, err error) {
	name := builtinName(n.Funcname)
	if call.Frame, err = s.frame(n.Over); err != nil {
		return call, err
	}
	if name == "lag" {
		return s.lag(n)
	}
	if n.AggDistinct {
		return call, errors.New("an aggregate with OVER cannot have DISTINCT; group by the windows of hop instead")
	}
	aggregate, err := s.aggregateCall(n)
	call.Aggregate, call.Args = aggregate.Aggregate, []*expr.Expr{aggregate.Arg}
	return call, err
}

func (s *scope) lag(n *ast.FuncCall) (call plan.OverCall, err error) {
	if len(n.Args) < 1 || len(n.Args) > 3 || n.AggFilter != nil || n.AggDistinct {
		return call, errors.New("write lag(value [, rows [, default]]), without FILTER or DISTINCT")
	}
	operands := n.Args
	call.Frame.Preceding = 1
	if len(n.Args) > 1 {
		if rows, err := s.bindIn(argumentClause, n.Args[1]); err == nil && rows.Type.Kind != value.Int && rows.Type.Kind != value.Unknown {
			return call, s.fail(n.Args[1], "the second argument of lag is an int; write lag(value, 1, default) for a default")
		}
		operands = slices.Concat(n.Args[:1], n.Args[2:])
		if call.Frame.Preceding, err = s.precedingRows(n.Args[1]); err != nil {
			return call, err
		}
	}
	call.Args, err = tryEach(operands, func(n *ast.Node) (*expr.Expr, error) { return s.bindIn(argumentClause, n) })
	if err == nil && len(operands) > 1 {
		call.Args, err = expr.Unify(call.Args...)
	}
	if err == nil {
		call.Args, err = typedAll(call.Args)
	}
	if err == nil && call.Args[0].Type != call.Args[len(operands)-1].Type { // the default need not have the value's precision
		call.Args[0], err = expr.Cast(call.Args[0], value.Type{Kind: call.Args[0].Type.Kind})
	}
	return call, err
}
