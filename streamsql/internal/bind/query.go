package bind

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// subquery binds a query inside s.
func (s *scope) subquery(n *ast.Node) (*result, error) {
	r, err := s.untypedQuery(n.GetSelectStmt())
	if err == nil {
		r.relation.Columns, err = typedAll(r.relation.Columns)
	}
	return r, s.locate(n, err)
}

// untypedQuery is like subquery, but leaves the types of literal columns open, for a union to decide.
func (s *scope) untypedQuery(q *ast.SelectStmt) (*result, error) { return s.nested().query(q) }

// nested returns the scope for a query inside s.
func (s *scope) nested() *scope {
	return &scope{binder: s.binder, outer: s, with: map[string]*result{}}
}

// query binds the query of a new scope.
func (s *scope) query(q *ast.SelectStmt) (*result, error) {
	if err := s.bindWith(q.WithClause); err != nil {
		return nil, err
	}
	bind := s.selectList
	if q.Op != ast.SetOperation_SETOP_NONE {
		bind = s.union
	}
	out, err := bind(q)
	if err != nil {
		return nil, s.locate(q, err)
	}
	r := &result{}
	for _, t := range out {
		r.names = append(r.names, t.name)
	}
	r.relation, err = s.distinctAndLimit(q, out)
	return r, s.locate(q, err)
}

func (s *scope) bindWith(with *ast.WithClause) error {
	for _, n := range with.GetCtes() {
		cte := n.GetCommonTableExpr()
		if s.with[cte.Ctename] != nil {
			return s.fail(cte, "%s appears twice in WITH; rename one", cte.Ctename)
		}
		if cte.Ctematerialized != ast.CTEMaterialize_CTEMaterializeDefault {
			return s.fail(cte, "the state of a WITH query is always shared by its readers; remove [NOT] MATERIALIZED")
		}
		r, err := s.subquery(cte.Ctequery)
		if err == nil {
			r.names, err = renamed(r.names, cte.Aliascolnames)
		}
		if err != nil {
			return s.locate(cte, err)
		}
		s.with[cte.Ctename] = r
	}
	return nil
}

// A target is a column of a select list.
type target struct {
	name string
	node *ast.Node  // nil if it comes from *
	expr *expr.Expr // nil until node is bound
}

// selectList binds a query up to its select list.
func (s *scope) selectList(q *ast.SelectStmt) ([]target, error) {
	if len(q.FromClause) == 0 {
		return nil, errors.New("a query needs FROM, because results are computed when rows arrive; select constants along with a table's columns")
	}
	if err := s.from(q.FromClause); err != nil {
		return nil, err
	}
	conditions, err := s.correlate(q)
	if err != nil {
		return nil, err
	}
	if err := s.filter(whereClause, conditions); err != nil {
		return nil, err
	}
	targets, err := s.expandStars(q.TargetList)
	if err != nil {
		return nil, err
	}
	if err := s.expandWindowNames(q); err != nil {
		return nil, err
	}
	if err := s.groupBy(q, targets); err != nil {
		return nil, err
	}
	if err := s.filter(havingClause, conjuncts(q.HavingClause)); err != nil {
		return nil, err
	}
	if err := s.runningFunctions(q); err != nil {
		return nil, err
	}
	return tryEach(targets, func(t target) (_ target, err error) {
		if t.node != nil {
			t.expr, err = s.bindIn(selectClause, t.node)
		} else if s.grouped != nil {
			t.expr, err = s.grouped.translate(t.expr)
		}
		if err == nil && s.grouped != nil {
			t.expr = s.grouped.keyIfConstant(t.expr)
		}
		return t, err
	})
}

func (s *scope) expandStars(list []*ast.Node) (targets []target, err error) {
	for _, n := range list {
		t := n.GetResTarget()
		name := words(t.Val.GetColumnRef().GetFields())
		if len(name) == 0 || name[len(name)-1] != "" {
			targets = append(targets, target{name: targetName(t), node: t.Val})
		} else if len(name) > 1 && len(s.matching(name)) == 0 {
			return nil, s.fail(t, "%s is not in FROM; use the alias if the table has one", name[0])
		} else {
			for _, c := range s.matching(name) {
				targets = append(targets, target{name: c.name, expr: s.reference(c.index)})
			}
		}
		if len(targets) > maxColumns {
			return nil, s.fail(t, "the query has more than %d columns; select fewer", maxColumns)
		}
	}
	return targets, nil
}

// findTarget returns the target that an item of GROUP BY or ORDER BY names by its position or alias, or nil.
func findTarget(targets []target, n *ast.Node) (*target, error) {
	if c := n.GetAConst(); c != nil {
		if i := int(c.GetIval().GetIval()); 1 <= i && i <= len(targets) {
			return &targets[i-1], nil
		}
		return nil, fmt.Errorf("a constant here is a position in the select list; use 1 to %d, or a column", len(targets))
	}
	var found *target
	name := words(n.GetColumnRef().GetFields())
	for i, t := range targets {
		if !slices.Equal(name, []string{t.name}) {
			continue
		}
		if found != nil && (t.expr == nil || found.expr == nil || t.expr.String() != found.expr.String()) {
			return nil, fmt.Errorf("two selected columns are named %s; rename one with AS", t.name)
		}
		found = &targets[i]
	}
	return found, nil
}

// branches returns the queries that a union combines, including those of nested unions that need no operator of their own.
func branches(q *ast.SelectStmt) (all []*ast.SelectStmt) {
	for _, side := range []*ast.SelectStmt{q.Larg, q.Rarg} {
		plain := side.WithClause == nil && len(side.SortClause) == 0 && side.LimitCount == nil && side.LimitOffset == nil
		if plain && side.Op == q.Op && (side.All || !q.All) {
			all = append(all, branches(side)...)
		} else {
			all = append(all, side)
		}
	}
	return all
}

func (s *scope) union(q *ast.SelectStmt) (targets []target, err error) {
	if q.Op != ast.SetOperation_SETOP_UNION {
		return nil, s.fail(q.Rarg, "INTERSECT and EXCEPT are not supported; use IN or NOT IN with a subquery, or a join")
	}
	queries := branches(q)
	results, err := tryEach(queries, s.untypedQuery)
	if err != nil {
		return nil, err
	}
	r, relations := results[0], make([]plan.Relation, len(results))
	for i, other := range results {
		if relations[i] = other.relation; len(other.names) != len(r.names) {
			return nil, s.fail(queries[i], "this query of the union has %d columns; select %d, as the first does", len(other.names), len(r.names))
		}
	}
	for k, name := range r.names {
		var exprs []*expr.Expr
		for _, relation := range relations {
			exprs = append(exprs, relation.Columns[k])
		}
		if exprs, err = expr.Unify(exprs...); err != nil {
			return nil, s.fail(q.Rarg, "column %s of the union: %v", name, err)
		}
		for i, e := range exprs {
			relations[i].Columns[k] = e
		}
		targets = append(targets, target{name: name, expr: expr.Column(k, exprs[0].Type)})
	}
	if r.relation, err = s.add(plan.NewUnion(s.positionOf(q), s.owner, relations)); err == nil && !q.All {
		r.relation, err = s.distinct(s.positionOf(q), r.relation)
	}
	s.source, _ = aliased(r, "", nil)
	return targets, err
}
