package bind

import (
	"fmt"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// A grouping relates the expressions of a query to the columns of its aggregate.
type grouping struct {
	input *scope
	keys  []*expr.Expr          // over input; they are the first columns
	calls map[*ast.FuncCall]int // the column of each aggregate call

	dependents map[int]*expr.Expr // by column of input; see addDependents
}

// namesAggregate reports whether a name is that of an aggregate function which no function of the program hides.
func (b *binder) namesAggregate(name string) bool {
	return expr.IsAggregate(name) && b.env.Functions[name] == nil
}

func (b *binder) isAggregate(n *ast.Node) bool {
	call := n.GetFuncCall()
	return call != nil && call.Over == nil && b.namesAggregate(builtinName(call.Funcname))
}

// followsGrouping reports whether an expression cannot be computed from one input row.
func (b *binder) followsGrouping(n *ast.Node) bool {
	return b.isAggregate(n) || isSubquery(n) || hasOver(n)
}

// groupBy replaces the relation of s by its aggregate, if the query has one.
func (s *scope) groupBy(q *ast.SelectStmt, targets []target) error {
	var nodes []*ast.Node
	for _, n := range slices.Concat(q.TargetList, q.SortClause, q.DistinctClause, q.WindowClause, []*ast.Node{q.HavingClause}) {
		nodes = append(nodes, find(n.ProtoReflect(), s.isAggregate)...)
	}
	if len(nodes)+len(q.GroupClause) == 0 && q.HavingClause == nil {
		return nil
	}
	keys, err := tryEach(q.GroupClause, func(n *ast.Node) (*expr.Expr, error) { return s.groupKey(n, targets) })
	if err == nil {
		keys, err = comparableAll(keys)
	}
	if err != nil {
		return err
	}
	g := &grouping{input: s.over(s.source), calls: map[*ast.FuncCall]int{}}
	g.keys, _ = deduplicated(keys)
	keys = s.correlation.groupBy(g.keys)
	var calls []plan.Call
	for i, n := range nodes {
		call, err := s.aggregateCall(n.GetFuncCall())
		if err != nil {
			return s.locate(n, err)
		}
		calls, g.calls[n.GetFuncCall()] = append(calls, call), len(keys)+i
	}
	if calls, err = s.addDependents(g, len(keys), calls); err != nil {
		return err
	}
	at := s.positionOf(slices.Concat(q.GroupClause, nodes, []*ast.Node{q.HavingClause})[0])
	s.grouped = g
	if s.correlation != nil && s.correlation.isValue && len(q.GroupClause) == 0 {
		return s.aggregateAsValue(at, keys, calls)
	}
	s.relation, err = s.add(plan.NewAggregate(at, s.owner, s.relation, keys, calls, s.emitOnClose))
	return err
}

// groupKey binds an item of GROUP BY, in which an input column hides an alias.
func (s *scope) groupKey(n *ast.Node, targets []target) (*expr.Expr, error) {
	if name := words(n.GetColumnRef().GetFields()); len(name) == 0 || len(s.matching(name)) == 0 {
		switch t, err := findTarget(targets, n); {
		case err != nil:
			return nil, s.locate(n, err)
		case t != nil && t.node == nil:
			return t.expr, nil
		case t != nil:
			n = t.node
		}
	}
	return s.bindIn(groupClause, n)
}

// deduplicated returns the distinct expressions of a list, and for each of the list a reference to its position among them.
func deduplicated(exprs []*expr.Expr) (distinct, positions []*expr.Expr) {
	for _, e := range exprs {
		i := plan.IndexOf(distinct, e)
		if i < 0 {
			i, distinct = len(distinct), append(distinct, e)
		}
		positions = append(positions, expr.Column(i, e.Type))
	}
	return distinct, positions
}

func (s *scope) aggregateCall(n *ast.FuncCall) (call plan.Call, err error) {
	name := builtinName(n.Funcname)
	switch {
	case n.AggStar && name == "count":
		call.Arg = trueConstant
	case expr.IsOrdered(name):
		call.Arg, err = s.orderedArgument(name, n)
	case len(n.Args) != 1:
		return call, fmt.Errorf("%s takes one argument; pass a column or an expression", name)
	default:
		if call.Arg, err = s.bindIn(argumentClause, n.Args[0]); err == nil {
			call.Arg, err = typed(call.Arg)
		}
	}
	if err == nil && n.AggDistinct {
		_, err = comparableAll([]*expr.Expr{call.Arg})
	}
	if err == nil && n.AggFilter != nil {
		var filter *expr.Expr
		if filter, err = s.condition(argumentClause, n.AggFilter); err == nil {
			call.Arg, err = expr.Call("case", filter, call.Arg, expr.Null())
		}
	}
	if err != nil {
		return call, err
	}
	call.Distinct = n.AggDistinct && !slices.Contains([]string{"min", "max", "bool_and", "bool_or"}, name)
	call.Aggregate, err = expr.NewAggregate(name, call.Arg.Type)
	return call, err
}

// translate turns an expression over the input into one over the keys.
func (g *grouping) translate(e *expr.Expr) (_ *expr.Expr, err error) {
	e = e.Rewrite(func(part *expr.Expr) *expr.Expr {
		if i := plan.IndexOf(g.keys, part); i >= 0 && part.Op != expr.OpConst {
			return expr.Column(i, part.Type)
		}
		if dependent := g.dependents[part.Index]; part.Op == expr.OpColumn && dependent != nil {
			return dependent
		}
		if part.Op == expr.OpColumn && err == nil {
			c := g.input.columns[slices.IndexFunc(g.input.columns, func(c column) bool { return c.index == part.Index })]
			err = fmt.Errorf("column %s can differ within a group; add it to GROUP BY, or use an aggregate such as max", c.name)
		}
		return nil
	})
	return e, err
}

// keyIfConstant replaces a selected constant by the key that equals it, so that the view has all its key columns. translate leaves
// constants alone, because some functions require one.
func (g *grouping) keyIfConstant(e *expr.Expr) *expr.Expr {
	if constant, err := typed(e); err == nil && e.Op == expr.OpConst {
		if i := plan.IndexOf(g.keys, constant); i >= 0 {
			return expr.Column(i, constant.Type)
		}
	}
	return e
}

// distinct returns the distinct rows of r.
func (b *binder) distinct(at plan.Position, r plan.Relation) (plan.Relation, error) {
	columns, err := comparableAll(r.Columns)
	if err != nil {
		return r, err
	}
	r.Columns, columns = deduplicated(columns)
	all, err := b.add(plan.NewAggregate(at, b.owner, r, references(r, len(r.Columns)), nil, b.emitOnClose))
	return all.Select(columns), err
}
