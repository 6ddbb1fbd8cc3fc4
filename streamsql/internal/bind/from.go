package bind

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// from binds a FROM list, as a cross join. Its joins are not yet sealed.
func (s *scope) from(items []*ast.Node) (err error) {
	all := items[0]
	for _, item := range items[1:] {
		all = afterComma(all, item)
	}
	s.source, err = s.fromItem(all)
	return err
}

func (s *scope) fromItem(node *ast.Node) (item source, err error) {
	var r *result
	var name string
	var alias *ast.Alias
	switch n := node.Node.(type) {
	case *ast.Node_JoinExpr:
		item, err = s.join(n.JoinExpr)
		return item, s.locate(n.JoinExpr.Rarg, err)
	case *ast.Node_RangeVar:
		name, alias = n.RangeVar.Relname, n.RangeVar.Alias
		r, err = s.lookup(name)
	case *ast.Node_RangeSubselect:
		alias = n.RangeSubselect.Alias
		r, err = s.subquery(n.RangeSubselect.Subquery)
	default:
		f, call := node.GetRangeFunction(), calledInFrom(node)
		alias = f.Alias
		switch function := builtinName(call.GetFuncname()); {
		case expr.IsSetFunction(function):
			err = misplacedSetFunction(function)
		case windowFunctions[function] != "" && (f.Lateral || f.Ordinality):
			err = fmt.Errorf("%s reads a whole table; remove LATERAL and WITH ORDINALITY", function)
		default:
			r, name, err = s.windows(call)
		}
	}
	if err == nil {
		item, err = aliased(r, name, alias)
	}
	if err == nil && s.isCurrentTable(node.GetRangeVar(), r) {
		for _, i := range r.table.PrimaryKey {
			item.columns[i].inKey = true
		}
	}
	return item, s.locate(node, err)
}

// isCurrentTable reports whether a FROM item, which may be nil, names a table without FOR SYSTEM_TIME.
func (s *scope) isCurrentTable(name *ast.RangeVar, r *result) bool {
	_, hasVersions := s.asOf[name.GetLocation()]
	return name != nil && r.table != nil && !hasVersions
}

var joinKinds = map[ast.JoinType]plan.JoinKind{
	ast.JoinType_JOIN_INNER: plan.InnerJoin, ast.JoinType_JOIN_LEFT: plan.LeftJoin,
	ast.JoinType_JOIN_RIGHT: plan.LeftJoin, ast.JoinType_JOIN_FULL: plan.FullJoin,
}

func (s *scope) join(n *ast.JoinExpr) (source, error) {
	if isSetFunction(n.Rarg) {
		return s.unnest(n)
	}
	sides, err := tryEach([]*ast.Node{n.Larg, n.Rarg}, s.fromItem)
	if err != nil {
		return source{}, err
	}
	if err := checkTablesDiffer(sides[0].columns, sides[1].columns); err != nil {
		return source{}, err
	}
	first, second := &sides[0], &sides[1]
	if n.Jointype == ast.JoinType_JOIN_RIGHT {
		first, second = second, first
	}
	j := plan.NewJoin(s.positionOf(n.Rarg), s.owner, joinKinds[n.Jointype], first.relation, second.relation)
	if err := s.systemTime(j, n, *first); err != nil {
		return source{}, err
	}
	for i := range second.columns {
		second.columns[i].index += len(first.relation.Columns)
	}
	joined := source{columns: slices.Concat(sides[0].columns, sides[1].columns)}
	if joined.relation, err = s.add(j); err != nil {
		return joined, err
	}
	if n.Quals == nil {
		first.relation, second.relation = joined.relation, joined.relation
		return s.using(j, joined, []source{*first, *second}, words(n.UsingClause))
	}
	on, err := s.over(joined).condition(onClause, n.Quals)
	if err == nil {
		j.On(on)
	}
	return joined, err
}

func checkTablesDiffer(left, right []column) error {
	for _, c := range right {
		if c.table != "" && slices.ContainsFunc(left, func(other column) bool { return other.table == c.table }) {
			return fmt.Errorf("%s appears twice in FROM; give one an alias", c.table)
		}
	}
	return nil
}

// using joins by equal column names, and puts one column for each pair first.
func (s *scope) using(j *plan.Join, joined source, sides []source, names []string) (source, error) {
	for i, name := range names {
		pair, err := tryEach(sides, func(side source) (*expr.Expr, error) { return s.over(side).resolve([]string{name}) })
		if err == nil {
			pair, err = expr.Unify(pair...)
		}
		if err != nil {
			return joined, err
		}
		equal, err := expr.Call("=", pair...)
		merged := pair[0]
		if err == nil && j.Kind == plan.FullJoin {
			merged, err = expr.Call("coalesce", pair...)
		}
		if err != nil {
			return joined, err
		}
		j.On(equal)
		for k, c := range joined.columns {
			joined.columns[k].merged = c.merged || c.name == name
		}
		joined.columns = slices.Insert(joined.columns, i, column{name: name, index: len(joined.relation.Columns)})
		joined.relation.Columns = append(joined.relation.Columns, merged)
	}
	return joined, nil
}

// systemTime applies the FOR SYSTEM_TIME clause of a join's right table, if it has one.
func (s *scope) systemTime(j *plan.Join, n *ast.JoinExpr, left source) (err error) {
	table := n.Rarg.GetRangeVar()
	name, ok := s.asOf[table.GetLocation()]
	if !ok || table == nil || !isInnerOrLeft(n) {
		return nil
	}
	delete(s.asOf, table.Location)
	if r, _ := s.lookup(table.Relname); r.table == nil {
		return errors.New("FOR SYSTEM_TIME applies only to a table, not to a view or WITH query; join the underlying table and add any " +
			"condition to ON, or use a plain JOIN")
	}
	var at *expr.Expr
	if name != nil {
		at, err = s.over(left).resolve(name)
	}
	j.ForSystemTime(at)
	return err
}
