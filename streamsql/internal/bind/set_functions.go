package bind

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

var setFunctionClause = clause{name: "the argument of a function in FROM"}

// calledInFrom returns the call that a FROM item consists of, or nil.
func calledInFrom(item *ast.Node) *ast.FuncCall {
	if f := item.GetRangeFunction(); f != nil {
		return f.Functions[0].GetList().Items[0].GetFuncCall()
	}
	return nil
}

func isSetFunction(item *ast.Node) bool {
	return expr.IsSetFunction(builtinName(calledInFrom(item).GetFuncname()))
}

func misplacedSetFunction(name string) error {
	return fmt.Errorf("%s must follow the table that it reads; write FROM t CROSS JOIN %[1]s(...), or t LEFT JOIN %[1]s(...) ON true", name)
}

// afterComma returns the cross join of two items of a FROM list. JOIN binds more tightly than a comma, so the function in
// "a, f(a.x) JOIN b ON ..." would have no table on its left. That list becomes "a CROSS JOIN f(a.x) JOIN b ON ...", with the same rows.
func afterComma(left, right *ast.Node) *ast.Node {
	join := &ast.JoinExpr{Jointype: ast.JoinType_JOIN_INNER, Larg: left, Rarg: right}
	if j := right.GetJoinExpr(); joinsSetFunction(j) {
		join = &ast.JoinExpr{Jointype: j.Jointype, Larg: afterComma(left, j.Larg), Rarg: j.Rarg, Quals: j.Quals}
	}
	return &ast.Node{Node: &ast.Node_JoinExpr{JoinExpr: join}}
}

// joinsSetFunction reports whether j, which may be nil, has a set-returning function below only inner and left joins without USING.
func joinsSetFunction(j *ast.JoinExpr) bool {
	if !isInnerOrLeft(j) || len(j.UsingClause) > 0 {
		return false
	}
	return isSetFunction(j.Larg) || isSetFunction(j.Rarg) || joinsSetFunction(j.Larg.GetJoinExpr())
}

func isInnerOrLeft(j *ast.JoinExpr) bool {
	return j.GetJointype() == ast.JoinType_JOIN_INNER || j.GetJointype() == ast.JoinType_JOIN_LEFT
}

// unnest binds a join whose right side is a set-returning function.
func (s *scope) unnest(n *ast.JoinExpr) (source, error) {
	call, isFiltered := calledInFrom(n.Rarg), n.Quals != nil && !n.Quals.GetAConst().GetBoolval().GetBoolval()
	name := builtinName(call.Funcname)
	switch {
	case !isInnerOrLeft(n) || len(n.UsingClause) > 0 || !isPlain(call):
		return source{}, misplacedSetFunction(name)
	case isFiltered && n.Jointype == ast.JoinType_JOIN_LEFT:
		return source{}, s.fail(n.Quals, "a LEFT JOIN with %s must be ON true; test its rows in WHERE, CASE or FILTER", name)
	}
	left, err := s.fromItem(n.Larg)
	if err != nil {
		return source{}, err
	}
	args, err := tryEach(call.Args, func(arg *ast.Node) (*expr.Expr, error) { return s.over(left).bindIn(setFunctionClause, arg) })
	if err != nil {
		return source{}, err
	}
	f, args, err := expr.NewSetFunction(name, args)
	if err != nil {
		return source{}, err
	}
	columns, err := setColumns(f, n.Rarg.GetRangeFunction(), left)
	if err != nil {
		return source{}, err
	}
	joined := source{columns: slices.Concat(left.columns, columns)}
	joined.relation, err = s.add(plan.NewUnnest(s.positionOf(call), s.owner, joinKinds[n.Jointype], left.relation, f, args))
	if err != nil || !isFiltered {
		return joined, err
	}
	on, err := s.over(joined).condition(onClause, n.Quals)
	if err == nil {
		joined.relation = joined.relation.Where(on)
	}
	return joined, err
}

// setColumns names the columns of a function, which follow those of left.
func setColumns(f *expr.SetFunction, item *ast.RangeFunction, left source) (columns []column, err error) {
	table := cmp.Or(item.Alias.GetAliasname(), f.Name)
	var names []string
	for _, c := range f.Columns {
		names = append(names, cmp.Or(c.Name, table))
	}
	if item.Ordinality {
		names = append(names, "ordinality")
	}
	if names, err = renamed(names, item.Alias.GetColnames()); err != nil {
		return nil, err
	}
	for i, name := range names {
		columns = append(columns, column{table: table, name: name, index: len(left.relation.Columns) + i, isWhole: len(names) == 1})
	}
	return columns, checkTablesDiffer(left.columns, columns)
}

// meanings is like matching. If no column has the name, it can be that of a function with one column, as in item->>'sku'.
func (s source) meanings(name []string) []column {
	if found := s.matching(name); len(found) > 0 || len(name) > 1 {
		return found
	}
	return slices.DeleteFunc(slices.Clone(s.columns), func(c column) bool { return !c.isWhole || c.table != name[0] })
}
