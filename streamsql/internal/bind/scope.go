package bind

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// A scope binds the expressions of one query, over the columns of its relation. A subquery or a ranking function replaces that relation
// by one with more columns at its end, so expressions that were bound earlier stay valid.
type scope struct {
	*binder
	source
	outer   *scope
	with    map[string]*result
	clause  clause       // the one being bound
	grouped *grouping    // set after GROUP BY, when names still refer to its input
	ranked  []*expr.Expr // after a ranking function, the expressions of the relation's first columns

	running     map[*ast.FuncCall]int // the column of each lag, and of each aggregate with OVER
	correlation *correlation          // set in a subquery that may refer to outer
	caseDepth   int                   // the number of CASE expressions around the one that is being bound

	generating *plan.Table // set in the expression of a generated column
}

// A source is a relation with the names that FROM gives to its columns, in the order of SELECT *.
type source struct {
	relation plan.Relation
	columns  []column
}

type column struct {
	table, name string
	index       int  // in the relation
	merged      bool // USING has replaced it, so it needs its table's name
	inKey       bool // part of the primary key of a table, of which the query sees one version
	isWhole     bool // the only column of a function, for which the table's name can stand
}

// A clause says what an expression may contain.
type clause struct {
	name                 string
	subqueries, rankings bool
}

var (
	selectClause   = clause{name: "SELECT", subqueries: true, rankings: true}
	whereClause    = clause{name: "WHERE", subqueries: true}
	havingClause   = clause{name: "HAVING", subqueries: true}
	onClause       = clause{name: "ON"}
	groupClause    = clause{name: "GROUP BY"}
	orderClause    = clause{name: "ORDER BY, PARTITION BY or DISTINCT ON"}
	argumentClause = clause{name: "the argument of an aggregate or window"}
	constantClause = clause{name: "a constant"}
)

// over returns a scope for expressions over a part of the FROM clause of s.
func (s *scope) over(part source) *scope {
	return &scope{binder: s.binder, source: part, outer: s.outer, with: s.with}
}

func (s source) reference(index int) *expr.Expr {
	return expr.Column(index, s.relation.Columns[index].Type)
}

// references returns references to the first n columns of r.
func references(r plan.Relation, n int) []*expr.Expr {
	exprs := make([]*expr.Expr, n)
	for i := range exprs {
		exprs[i] = source{relation: r}.reference(i)
	}
	return exprs
}

// matching returns the columns that a name can mean. An empty last part stands for *.
func (s source) matching(name []string) []column {
	last := name[len(name)-1]
	return slices.DeleteFunc(slices.Clone(s.columns), func(c column) bool {
		return last != "" && c.name != last || len(name) == 1 && c.merged || len(name) == 2 && c.table != name[0] || len(name) > 2
	})
}

// hides reports whether a name cannot refer to an outer query, because s has its column or its table.
func (s source) hides(name []string) bool {
	hasTable := len(name) == 2 && len(s.matching([]string{name[0], ""})) > 0
	return hasTable || len(s.meanings(name)) > 0
}

// outerHas reports whether a name means something in a query around s.
func (s *scope) outerHas(name []string) bool {
	return s.outer != nil && (len(s.outer.meanings(name)) > 0 || s.outer.outerHas(name))
}

func (s *scope) resolve(name []string) (*expr.Expr, error) {
	found, text := s.meanings(name), strings.Join(name, ".")
	switch {
	case name[len(name)-1] == "":
		return nil, fmt.Errorf("%s* is not a value; list the columns", text)
	case len(found) == 1 && s.generating != nil && s.generating.Columns[found[0].index].Generated:
		return nil, fmt.Errorf("column %s is generated too, and one generated column cannot use another; repeat its expression, "+
			"or compute this column in a view", text)
	case len(found) == 1 && len(s.matching(name)) == 0 && s.outerHas(name): // PostgreSQL would take that column
		return nil, fmt.Errorf("%s is both the alias of a function in FROM and a column of an outer query; write %[1]s.%s for the function's "+
			"result, or give the function another alias", text, found[0].name)
	case len(found) == 1:
		return s.reference(found[0].index), nil
	case len(found) > 1:
		return nil, fmt.Errorf("column %s is ambiguous; write it as table.column, or rename one of the columns with AS", text)
	case s.clause == constantClause:
		return nil, fmt.Errorf("column %s cannot be used here; use a constant", text)
	case s.outerHas(name) && !s.hides(name):
		return nil, fmt.Errorf("%s belongs to an outer query, but %s", text, correlationRule)
	}
	var known []string
	for _, c := range s.columns {
		known = append(known, strings.TrimPrefix(c.table+"."+c.name, "."))
	}
	return nil, fmt.Errorf("column %s does not exist; the columns are %s", text, listNames(known))
}

// lookup finds a WITH query, a table or a view.
func (s *scope) lookup(name string) (*result, error) {
	for in := s; in != nil; in = in.outer {
		if r := in.with[name]; r != nil {
			return r, nil
		}
	}
	r := s.catalog[name]
	s.reads = append(s.reads, name)
	if r == nil {
		return nil, fmt.Errorf("%s is not defined above this statement; add it with CREATE TABLE or CREATE VIEW (defined so far: %s)",
			name, cmp.Or(listNames(slices.Sorted(maps.Keys(s.catalog))), "nothing"))
	}
	owner := r.owner()
	if r.view != nil {
		r.view.IsRead = true
	}
	switch {
	case s.hasPolicy:
	case s.policyFrom == "":
		s.owner.Policy, s.policyFrom = owner.Policy, name
	case r.hasPolicy && owner.Policy != s.owner.Policy: // a view's last expressions are evaluated by its readers, under their policy
		return nil, fmt.Errorf("%s and %s treat failed rows differently; give view %s the option dead_letters or on_error, "+
			"because it reads both and cannot inherit both policies",
			s.policyFrom, name, s.owner.Name)
	}
	return r, nil
}

// aliased returns r as a FROM item.
func aliased(r *result, table string, alias *ast.Alias) (source, error) {
	if alias != nil {
		table = alias.Aliasname
	}
	names, err := renamed(r.names, alias.GetColnames())
	s := source{relation: r.relation}
	for i, name := range names {
		s.columns = append(s.columns, column{table: table, name: name, index: i})
	}
	return s, err
}
