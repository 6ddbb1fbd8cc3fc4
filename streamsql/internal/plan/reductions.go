package plan

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A function in FROM repeats the columns of a parent for each element. If a document is among them, and an operator downstream reads
// doc->>'shop', then time and bytes would grow with the square of the array's length. So such parts are computed once per parent, and
// replace the document wherever rows are repartitioned or stored.
//
// This changes no name, no slot and no signature, so the same plan also runs a view that is deployed with whole documents.

// A Reduction replaces a column of an operator's input by the parts that are read of it; see [expr.Reducer].
type Reduction struct {
	Column   *expr.Expr // of the projected row
	KeySlots []int      // where the key has it too
	Parts    []*expr.Expr
	Mark     string       // what the stored value means; like a signature, it must stay the same in every version of Weir
	Next     []*Reduction // the nearest ones downstream that receive the value
	Enabled  atomic.Bool  // set by the engine, which knows what is deployed
}

// A repetition describes a column whose value is the same for all elements of a parent.
type repetition struct {
	of         value.Type
	reductions []*Reduction // the nearest ones upstream
}

// A reductionPlanner follows repeated columns from the functions in FROM to the views.
type reductionPlanner struct {
	uses     partUses
	repeated map[Node]map[int]repetition // by physical column
}

// planReductions marks the parts in the expressions of a finished plan, and sets Input.Reductions.
func (j *Job) planReductions() {
	if !slices.ContainsFunc(j.Nodes, isUnnest) {
		return
	}
	p := reductionPlanner{j.findPartUses(), map[Node]map[int]repetition{}}
	for _, n := range j.Nodes {
		p.repeated[n] = map[int]repetition{}
		for side := range n.Info().Inputs {
			p.input(n, side)
			p.markInput(&n.Info().Inputs[side])
		}
		if join, ok := n.(*Join); ok {
			join.Conditions = p.markParts(n, join.Conditions)
		}
	}
	for _, v := range j.Views {
		if v.Delivery == Counted || v.Delivery == Rekeyed {
			p.view(v)
		}
		if v.Materialized {
			p.markInput(&v.Output)
		}
	}
}

func isUnnest(n Node) bool {
	_, ok := n.(*Unnest)
	return ok
}

// input finds the repeated columns of one input of a node, and reduces them if the node repartitions or stores its rows.
func (p reductionPlanner) input(n Node, side int) {
	in := &n.Info().Inputs[side]
	for i, e := range in.Columns {
		r, isRepeated := p.repetitionOf(in.From, e)
		out := outputSlot(n, side, i)
		if out < 0 || !(isRepeated || isUnnest(n)) {
			continue
		}
		if use := p.uses.ofInput(n, side, i); readsRepartition(n) && expr.CanHaveParts(e.Type) && !use.isWhole {
			reduction := in.reduce(side, i, r, use)
			for k := range in.Key {
				if IndexOf(in.Key[k:k+1], e) == 0 {
					reduction.KeySlots = append(reduction.KeySlots, k)
				}
			}
			r.reductions = []*Reduction{reduction}
		}
		r.reductions = slices.Concat(p.repeated[n][out].reductions, r.reductions) // the branches of a union share a slot
		p.repeated[n][out] = r
	}
}

// view reduces the rows that a view sends to the tasks of their keys. Its filters and its key are computed before that.
func (p reductionPlanner) view(v *View) {
	from, uses := v.Output.From, partUses{}
	uses.read(from, v.Output.Columns)
	for _, i := range slices.Sorted(maps.Keys(p.repeated[from])) {
		if r, use := p.repeated[from][i], uses.of(slot{from, i}); expr.CanHaveParts(r.of) && !use.isWhole {
			v.Output.reduce(0, i, r, *use)
		}
	}
}

// repetitionOf describes an expression on the rows of a node, and reports whether it reads only repeated columns.
func (p reductionPlanner) repetitionOf(from Node, e *expr.Expr) (_ repetition, isRepeated bool) {
	if r, ok := p.repeated[from][e.Index]; ok && e.Op == expr.OpColumn {
		return r, true
	}
	varies := func(column int) bool {
		_, ok := p.repeated[from][column]
		return !ok
	}
	columns := columnsOf(e)
	return repetition{of: e.Type}, len(columns) > 0 && !slices.ContainsFunc(columns, varies)
}

// reduce adds the reduction of a column.
func (in *Input) reduce(side, column int, r repetition, use partUse) *Reduction {
	texts := slices.Sorted(maps.Keys(use.parts))
	reduction := &Reduction{
		Column: expr.Column(column, r.of),
		Parts:  each(texts, func(text string) *expr.Expr { return use.parts[text] }),
		Mark:   fmt.Sprintf("; reduced#%s", digest(fmt.Sprintf("%d %d %q", side, column, texts))),
	}
	for _, upstream := range r.reductions {
		upstream.Next = append(upstream.Next, reduction)
	}
	in.Reductions = append(in.Reductions, reduction)
	return reduction
}

func (p reductionPlanner) markInput(in *Input) {
	in.Filters, in.Key, in.Columns = p.markParts(in.From, in.Filters), p.markParts(in.From, in.Key), p.markParts(in.From, in.Columns)
}

// markParts marks the largest parts of repeated columns in some expressions on the rows of a node.
func (p reductionPlanner) markParts(from Node, exprs []*expr.Expr) []*expr.Expr {
	mark := func(e *expr.Expr) *expr.Expr {
		column := e.OnlyColumn()
		if column == nil {
			return nil
		}
		if _, isRepeated := p.repeated[from][column.Index]; isRepeated && expr.CanHaveParts(column.Type) && e.Op != expr.OpColumn {
			return e.AsPart()
		}
		return e
	}
	return each(exprs, func(e *expr.Expr) *expr.Expr { return e.Rewrite(mark) })
}
