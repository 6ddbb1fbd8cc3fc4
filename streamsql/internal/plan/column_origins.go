package plan

import (
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// An Origin is a column of a captured table from which the values of an expression come.
type Origin struct {
	Table      *Table
	Column     int
	Derivation Derivation
	IsCast     bool // the query has asked for its text
	IsCollated bool // the query has asked for the collation C
}

// A Derivation says how an expression is related to an origin.
type Derivation uint8

// The derivations.
const (
	Unchanged Derivation = iota
	FromText             // a text that is computed from the column's text, and has its collation
	NewText              // a text that is computed from another type, and has the default collation of the database
	Computed             // any other type
)

// originsOf returns the origins of an expression over the logical columns of a node.
func originsOf(from Node, e *expr.Expr) (found []Origin) {
	if columns := from.Info().origins; e.Op == expr.OpColumn && e.Index < len(columns) {
		found = columns[e.Index]
	}
	hasC := e.Marks&expr.CollatedC != 0
	for i, arg := range e.Args {
		if e.SortsBy(i) {
			continue
		}
		origins := originsOf(from, arg)
		hasC = hasC || (e.Type.Kind == value.Text && isCollated(arg, origins))
		if !passesOn(e, i) {
			origins = derived(origins, arg.Type, e.Type)
		}
		found = merged(found, origins)
	}
	if !hasC && e.Marks == 0 {
		return found
	}
	return merged(nil, each(found, func(o Origin) Origin {
		o.IsCast, o.IsCollated = o.IsCast || e.Marks&expr.CastToText != 0, o.IsCollated || hasC
		return o
	}))
}

// isCollated reports whether an operand has COLLATE "C", which then applies to the other operands too.
func isCollated(e *expr.Expr, origins []Origin) bool {
	return e.Marks&expr.CollatedC != 0 || slices.ContainsFunc(origins, func(o Origin) bool { return o.IsCollated })
}

// derived returns the origins of a result that is computed from an operand with some origins.
func derived(origins []Origin, operand, result value.Type) []Origin {
	return merged(nil, each(origins, func(o Origin) Origin {
		d := Origin{Table: o.Table, Column: o.Column, Derivation: Computed}
		switch {
		case result.Kind != value.Text:
		case operand.Kind != value.Text:
			d.Derivation = NewText
		default:
			d.Derivation, d.IsCollated = max(o.Derivation, FromText), o.IsCollated
		}
		return d
	}))
}

// unchanged returns the origins whose values are those of the expression.
func unchanged(origins []Origin) []Origin {
	return slices.DeleteFunc(slices.Clone(origins), func(o Origin) bool { return o.Derivation != Unchanged })
}

// passesOn reports whether the result of e can be one of its arguments.
func passesOn(e *expr.Expr, arg int) bool {
	switch e.Op {
	case "coalesce", "greatest", "least", "not in": // the last only rejects NULL
		return true
	case "nullif":
		return arg == 0
	case "case":
		return arg%2 == 1 || arg == len(e.Args)-1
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
func (r Relation) resultOrigins(a *expr.Aggregate, args ...*expr.Expr) []Origin {
	if a == nil || a.Name == "min" || a.Name == "max" {
		return merged(nil, slices.Concat(r.origins(args)...))
	}
	return r.derivedOrigins(a.Type, args...)
}

// derivedOrigins returns the origins of a result that is computed from some expressions.
func (r Relation) derivedOrigins(result value.Type, args ...*expr.Expr) (found []Origin) {
	for _, arg := range args {
		found = merged(found, derived(originsOf(r.From, arg), arg.Type, result))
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
	switch n := node.(type) {
	case *Over:
		columns = append(columns, each(n.calls, func(c OverCall) []Origin { return n.in.resultOrigins(c.Aggregate, c.Args...) })...)
	case *Window:
		bound := n.in.derivedOrigins(n.time.Type, n.time)
		columns = append(columns, bound, bound)
	case *Unnest:
		columns = append(columns, each(n.types[n.first():], func(t value.Type) []Origin { return n.in.derivedOrigins(t, n.args...) })...)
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
