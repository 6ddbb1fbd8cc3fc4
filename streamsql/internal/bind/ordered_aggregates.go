package bind

import (
	"fmt"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// orderedArgument binds the arguments and the ORDER BY of string_agg or jsonb_agg, as one expression.
func (s *scope) orderedArgument(name string, n *ast.FuncCall) (*expr.Expr, error) {
	if len(n.AggOrder) == 0 {
		return nil, fmt.Errorf("%s needs ORDER BY, because rows have no order of their own; write %[1]s(... ORDER BY column)", name)
	}
	bind := func(n *ast.Node) (*expr.Expr, error) { return s.bindIn(argumentClause, n) }
	args, err := tryEach(n.Args, bind)
	if err != nil {
		return nil, err
	}
	_, keys, err := orderKeys(nil, n.AggOrder, bind)
	if err != nil {
		return nil, err
	}
	var order []expr.Ordering
	var sorted []*expr.Expr
	for _, key := range keys {
		if n.AggDistinct && plan.IndexOf(args, key.Expr) < 0 {
			return nil, fmt.Errorf("with DISTINCT, %s can be ordered only by its arguments; repeat one after ORDER BY", name)
		}
		order = append(order, expr.Ordering{Expr: key.Expr, Descending: key.Descending, NullsFirst: key.NullsFirst})
		sorted = append(sorted, key.Expr)
	}
	for _, arg := range args { // DISTINCT compares the sort keys
		if n.AggDistinct && arg.Op != expr.OpConst && plan.IndexOf(sorted, arg) < 0 {
			order = append(order, expr.Ordering{Expr: arg})
		}
	}
	return expr.Item(name, args, order)
}

// aggregateAsValue replaces the relation of a scalar subquery by its aggregate. A group that failed would have no row, and so look empty to
// the outer query. A list beyond its limit therefore fails only where its value is used.
func (s *scope) aggregateAsValue(at plan.Position, keys []*expr.Expr, calls []plan.Call) (err error) {
	finishes := map[int]*expr.Function{} // by column
	for i, call := range calls {
		if call.Ordered {
			calls[i].Aggregate, finishes[len(keys)+i] = call.DeferLimit()
		}
	}
	if s.relation, err = s.add(plan.NewAggregate(at, s.owner, s.relation, keys, calls, s.emitOnClose)); err != nil {
		return err
	}
	for i, finish := range finishes {
		if s.relation.Columns[i], err = finish.Call(s.relation.Columns[i]); err != nil {
			return err
		}
	}
	return nil
}
