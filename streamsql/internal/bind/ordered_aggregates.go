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
