package plan

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// A slot is a physical column of a node.
type slot struct {
	node  Node
	index int
}

// A partUse says what is read of a column.
type partUse struct {
	isWhole bool
	parts   map[string]*expr.Expr // on the first column, by their text; see [expr.Expr.AsPart]
}

func (u *partUse) add(other partUse) {
	u.isWhole = u.isWhole || other.isWhole
	maps.Copy(u.parts, other.parts)
}

// partUses holds what the operators downstream read of each slot.
type partUses map[slot]*partUse

// findPartUses follows the expressions of a job with physical rows back to the columns that they read.
func (j *Job) findPartUses() partUses {
	uses := partUses{}
	for _, v := range j.Views {
		uses.read(v.Output.From, slices.Concat(v.Output.Filters, v.Output.Key, v.Output.Columns))
	}
	for _, n := range slices.Backward(j.Nodes) {
		if join, ok := n.(*Join); ok {
			uses.read(n, join.Conditions)
		}
		for side, in := range n.Info().Inputs {
			uses.read(in.From, in.Filters)
			if !isKeyedByRow(n) {
				uses.read(in.From, in.Key)
			}
			for i, e := range in.Columns {
				if e.Op == expr.OpColumn {
					uses.of(slot{in.From, e.Index}).add(uses.ofInput(n, side, i))
				} else {
					uses.read(in.From, []*expr.Expr{e})
				}
			}
		}
	}
	return uses
}

func (uses partUses) of(s slot) *partUse {
	if uses[s] == nil {
		uses[s] = &partUse{parts: map[string]*expr.Expr{}}
	}
	return uses[s]
}

// read records some expressions on the rows of a node.
func (uses partUses) read(from Node, exprs []*expr.Expr) {
	for _, e := range exprs {
		switch column := e.OnlyColumn(); {
		case column == nil:
			uses.read(from, e.Args)
		case e.Op == expr.OpColumn:
			uses.of(slot{from, e.Index}).isWhole = true
		case expr.CanHaveParts(column.Type):
			part := e.OnFirstColumn()
			uses.of(slot{from, column.Index}).parts[part.String()] = part
		}
	}
}

// ofInput returns what a node and those downstream read of a column of one of its inputs.
func (uses partUses) ofInput(n Node, side, column int) partUse {
	out := outputSlot(n, side, column)
	if out < 0 || readsItself(n, side, column) {
		return partUse{isWhole: true}
	}
	return *uses.of(slot{n, out})
}

// outputSlot returns the position in a node's rows of a column of one of its inputs, or -1 if it does not pass that on.
func outputSlot(node Node, side, column int) int {
	switch n := node.(type) {
	case *Unnest:
		return slices.Index(n.KeptSlots, column)
	case *Join:
		return side*len(n.Inputs[Left].Columns) + column
	case *Window, *Top, *Over, *ClockFilter, *Union:
		return column
	}
	return -1
}

// readsItself reports whether the operator of a node needs the value of a column of one of its inputs.
func readsItself(node Node, side, column int) bool {
	in := node.Info().Inputs[side]
	if !isKeyedByRow(node) && IndexOf(in.Key, in.Columns[column]) >= 0 {
		return true
	}
	sortsBy := func(key SortKey) bool { return key.Slot == column }
	switch n := node.(type) {
	case *Unnest:
		return slices.Contains(n.ArgSlots, column)
	case *Top:
		return !n.Ties || slices.ContainsFunc(n.Order, sortsBy) // ties are broken by all values of the row
	case *Over:
		reads := func(c OverCall) bool { return !c.Frame.Range || slices.Contains(c.Slots, column) } // as are those of ROWS and lag
		return slices.ContainsFunc(n.Calls, reads) || slices.ContainsFunc(n.Order, sortsBy)
	case *ClockFilter: // it takes a row that it lacks for expired, so it could not notice a retraction in the other form
		return !in.From.Info().AppendOnly
	}
	return false
}

// isKeyedByRow reports whether the key of a node only tells its rows apart, whatever they hold.
func isKeyedByRow(n Node) bool {
	f, ok := n.(*ClockFilter)
	return ok && len(f.Inputs[0].Key) == len(f.Inputs[0].Columns)
}
