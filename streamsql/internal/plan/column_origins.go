package plan

import (
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// An Origin is a column of a captured table whose values reach an expression unchanged.
type Origin struct {
	Table  *Table
	Column int
	IsCast bool // the query has asked for its text
}

// originsOf returns the origins of an expression over the logical columns of a node.
func originsOf(from Node, e *expr.Expr) (found []Origin) {
	if columns := from.Info().origins; e.Op == expr.OpColumn && e.Index < len(columns) {
		found = columns[e.Index]
	}
	for i, arg := range e.Args {
		if passesOn(e, i) {
			found = merged(found, originsOf(from, arg))
		}
	}
	if e.IsCast {
		found = merged(nil, each(found, func(o Origin) Origin { return Origin{o.Table, o.Column, true} }))
	}
	return found
}

// passesOn reports whether the result of e can be one of its arguments. A moved timestamp counts too, because it still has a time zone.
func passesOn(e *expr.Expr, arg int) bool {
	switch e.Op {
	case "coalesce", "greatest", "least", "not in": // the last only rejects NULL
		return true
	case "nullif":
		return arg == 0
	case "case":
		return arg%2 == 1 || arg == len(e.Args)-1
	case "+", "-", "date_bin":
		return e.Type.Kind == value.TimestampTZ && e.Args[arg].Type == e.Type
	}
	return false
}

func merged(all, more []Origin) []Origin {
	for _, o := range more {
		if !slices.Contains(all, o) {
			all = append(slices.Clip(all), o)
		}
	}
	return all
}

func (r Relation) origins(exprs []*expr.Expr) [][]Origin {
	return each(exprs, func(e *expr.Expr) []Origin { return originsOf(r.From, e) })
}

// resultOrigins returns the origins of the result of an aggregate, or of lag if that is nil.
func (r Relation) resultOrigins(a *expr.Aggregate, args ...*expr.Expr) (found []Origin) {
	if a == nil || a.Name == "min" || a.Name == "max" {
		found = merged(nil, slices.Concat(r.origins(args)...))
	}
	return found
}

// columnOrigins returns the origins of a node's first logical columns. The others have none.
func columnOrigins(node Node) (columns [][]Origin) {
	switch n := node.(type) {
	case *Table:
		return n.ownOrigins()
	case *Aggregate:
		return n.groupOrigins()
	case *Union:
		columns = make([][]Origin, len(n.types))
		for _, b := range n.branches {
			for i, origins := range b.origins(b.Columns) {
				columns[i] = merged(columns[i], origins)
			}
		}
		return columns
	}
	for _, in := range inputsOf(node) {
		columns = append(columns, in.origins(in.Columns)...)
	}
	if o, ok := node.(*Over); ok {
		columns = append(columns, each(o.calls, func(c OverCall) []Origin { return o.in.resultOrigins(c.Aggregate, c.Args...) })...)
	}
	return columns
}

func (t *Table) ownOrigins() [][]Origin {
	if !t.Captured.IsSet() {
		return nil
	}
	t.origins = make([][]Origin, len(t.Columns))
	for i := range t.Columns {
		t.origins[i] = []Origin{{Table: t, Column: i}}
	}
	for _, g := range t.Generated {
		t.origins[g.Column] = originsOf(t, g.Expr)
	}
	return t.origins
}

func (a *Aggregate) groupOrigins() [][]Origin {
	columns := a.in.origins(a.group)
	for i := range a.width {
		if _, isBound := a.bounds[i]; isBound {
			columns = slices.Insert(columns, i, nil)
		}
	}
	return append(columns, each(a.calls, func(c Call) []Origin { return a.in.resultOrigins(c.Aggregate, c.Arg) })...)
}

// inputsOf returns the relations that a node reads, at the addresses that its demand method has registered.
func inputsOf(node Node) (inputs []*Relation) {
	switch n := node.(type) {
	case *Aggregate:
		return []*Relation{&n.in}
	case *Top:
		return []*Relation{&n.in}
	case *Over:
		return []*Relation{&n.in}
	case *Window:
		return []*Relation{&n.in}
	case *Unnest:
		return []*Relation{&n.in}
	case *ClockFilter:
		return []*Relation{&n.in}
	case *Join:
		return []*Relation{&n.sides[Left], &n.sides[Right]}
	case *Union:
		for i := range n.branches {
			inputs = append(inputs, &n.branches[i])
		}
	}
	return inputs
}
