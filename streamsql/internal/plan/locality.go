package plan

import (
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// HasKeyAlready reports whether the records of in.From have the key of in, as when a join is grouped by its join key. An operator with
// only this input then needs no repartition. The nodes must have one owner, so that views keep their own tasks.
func (in Input) HasKeyAlready(owner *Owner) bool {
	if in.From.Info().Owner != owner {
		return false
	}
	is := func(slots []int, offset int) bool {
		return slices.EqualFunc(in.Key, slots, func(e *expr.Expr, slot int) bool { return e.Op == expr.OpColumn && e.Index == offset+slot })
	}
	switch n := in.From.(type) {
	case *Top:
		return is(each(n.partition, n.Inputs[0].slot), 0)
	case *Join: // the key columns of a missing side are NULL
		return n.Method != Lookup &&
			(!n.Kind.Keeps(Right) && is(n.KeySlots[Left], 0) || !n.Kind.Keeps(Left) && is(n.KeySlots[Right], len(n.Inputs[Left].Columns)))
	}
	return false
}

// readsRepartition reports whether a node runs behind a repartition topic of its owner.
func readsRepartition(node Node) bool {
	switch n := node.(type) {
	case *Table, *Window, *Unnest:
		return false
	case *Join:
		return n.Method != Lookup
	}
	return true
}
