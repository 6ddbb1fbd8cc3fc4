package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// A Relation is the rows of a node that pass some filters, projected to some columns. Both are expressions over the node's logical
// columns. Nested projections are substituted into each other, so aliases, subqueries and the order of columns leave no trace in a plan.
type Relation struct {
	From    Node
	Filters []*expr.Expr // evaluated in order
	Columns []*expr.Expr
}

// All returns the relation with all rows and columns of n.
func All(n Node) Relation {
	r := Relation{From: n}
	for i, t := range n.Info().types {
		r.Columns = append(r.Columns, expr.Column(i, t))
	}
	return r
}

// AppendOnly reports whether no row of r is ever retracted.
func (r Relation) AppendOnly() bool { return r.From.Info().AppendOnly }

// Select projects r to expressions over its columns.
func (r Relation) Select(exprs []*expr.Expr) Relation {
	r.Columns = r.inlineAll(exprs)
	return r
}

// A sealable node is a part of FROM, whose properties depend on the conditions that WHERE adds to it.
type sealable interface {
	// takeFilter moves a filter on the result into the node, if that is not yet sealed and gives the same rows.
	takeFilter(c *expr.Expr) bool
	seal() error
}

// Seal completes the joins that r is made of. Later filters stay outside of them, so r can be shared.
func (r Relation) Seal() error {
	if n, ok := r.From.(sealable); ok {
		return n.seal()
	}
	return nil
}

// Where filters r by a condition on its columns. A node that is not yet sealed takes what it can evaluate earlier.
func (r Relation) Where(condition *expr.Expr) Relation {
	for _, c := range conjuncts(r.inline(condition)) {
		if n, ok := r.From.(sealable); !ok || !n.takeFilter(c) {
			r.Filters = append(slices.Clip(r.Filters), c)
		}
	}
	return r
}

// inline turns an expression over the columns of r into one over the columns of r.From.
func (r Relation) inline(e *expr.Expr) *expr.Expr {
	return mapColumns(e, func(column *expr.Expr) *expr.Expr { return r.Columns[column.Index] })
}

func (r Relation) inlineAll(exprs []*expr.Expr) []*expr.Expr { return each(exprs, r.inline) }

// clock returns the clock of an expression over the columns of r.From.
func (r Relation) clock(e *expr.Expr) (clock, bool) {
	c, ok := r.From.Info().clocks[e.Index]
	return c, ok && e.Op == expr.OpColumn
}

// keys returns the sets of columns of r that identify a row, best first.
func (r Relation) keys() (keys [][]int) {
	all := All(r.From)
	for _, key := range r.From.Info().keys {
		if found, ok := indexes(r.Columns, all.pick(key)); ok {
			keys = append(keys, found)
		}
	}
	return keys
}

func (r Relation) pick(columns []int) []*expr.Expr {
	return each(columns, func(i int) *expr.Expr { return r.Columns[i] })
}

// IndexOf returns the position of an expression in a list, or -1.
func IndexOf(list []*expr.Expr, e *expr.Expr) int {
	return slices.IndexFunc(list, func(other *expr.Expr) bool {
		return other.Op == e.Op && other.Index == e.Index && other.Size() == e.Size() && other.String() == e.String()
	})
}

// indexes returns the positions of wanted in list, and whether it has all of them.
func indexes(list, wanted []*expr.Expr) ([]int, bool) {
	found := each(wanted, func(e *expr.Expr) int { return IndexOf(list, e) })
	return found, !slices.Contains(found, -1)
}

func conjuncts(e *expr.Expr) []*expr.Expr {
	if e.Op != "and" {
		return []*expr.Expr{e}
	}
	return slices.Concat(each(e.Args, conjuncts)...)
}

func mapColumns(e *expr.Expr, f func(column *expr.Expr) *expr.Expr) *expr.Expr {
	return e.Rewrite(func(part *expr.Expr) *expr.Expr {
		if part.Op == expr.OpColumn {
			return f(part)
		}
		return nil
	})
}

// columnsOf returns the columns that exprs refer to, in ascending order.
func columnsOf(exprs ...*expr.Expr) []int {
	seen := map[int]bool{}
	for _, e := range exprs {
		mapColumns(e, func(column *expr.Expr) *expr.Expr {
			seen[column.Index] = true
			return column
		})
	}
	return slices.Sorted(maps.Keys(seen))
}

// each maps a list. The result is not nil.
func each[T, U any](list []T, f func(T) U) []U {
	out := make([]U, len(list))
	for i, v := range list {
		out[i] = f(v)
	}
	return out
}

// maxExpression limits the nodes of an expression. Substitution can double them with each level of subqueries.
const maxExpression = 10_000

// CheckSize returns an error if an expression is too large.
func CheckSize(exprs ...*expr.Expr) error {
	if slices.ContainsFunc(exprs, func(e *expr.Expr) bool { return e.Size() > maxExpression }) {
		return fmt.Errorf("an expression has more than %d terms, counting those of the views and subqueries that it uses; "+
			"simplify it, or refer to computed columns less often, because each reference counts all terms of that column", maxExpression)
	}
	return nil
}
