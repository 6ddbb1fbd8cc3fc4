package operator

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// Top is the processor for the first rows of each partition.
//
// Rows are ordered by ORDER BY and then by their encoding, so the result does not depend on the order of arrival. Between calls:
//
//   - first has exactly the rows of which a copy is in the result, in order.
//   - rest has all other rows, and each follows all of first. For append-only input it stays empty, because no row ever moves up.
//   - first.More is not zero if rest may have rows.
//
// A change is applied to one of them, and rows then move across the boundary. Only filling a vacancy needs an iterator. It starts at
// the boundary, and so never passes the tombstones of rows that moved up earlier.
type Top struct {
	closer
	node     *plan.Top
	updating bool
	first    *state.Value[entries]
	rest     *state.Map[[]byte, entries] // by sort key ‖ row
	a, b     []byte                      // scratch
}

// NewTop returns the constructor of a node's processor.
func NewTop(node *plan.Top) func(*stream.Operator) *Top {
	return func(op *stream.Operator) *Top {
		op.ComputedOutput()
		t := &Top{
			node: node, updating: !node.Inputs[0].From.Info().AppendOnly,
			first: op.Value[entries]("first"), rest: op.Map[[]byte, entries]("rest"),
		}
		t.closer = newCloser(op, node.Closing, t.close)
		return t
	}
}

// Process applies a change to its partition.
func (t *Top) Process(ctx *context, r record) error {
	before, exists := t.first.Get()
	if !t.admit(ctx, r.Value.New, !exists) {
		return nil
	}
	after, changed := before, false
	for _, e := range [...]entry{{Row: r.Value.Old, Count: -1}, {Row: r.Value.New, Count: 1}} {
		var err error
		switch {
		case e.Row == nil:
		case !t.isBeyond(before, e.Row):
			after.List, err = t.addFirst(after.List, e)
			changed = true
		case t.updating:
			err = t.addRest(e)
		}
		if err != nil {
			return err
		}
	}
	if !changed {
		return nil
	}
	after = t.rebalance(after, before.List)
	store(t.first, after)
	if !t.isFinal() {
		t.emitDifference(ctx, before.List, after.List)
	}
	return nil
}

// isBeyond reports whether a row belongs in rest. While rest is empty, a row of updating input goes through first, which sets More.
func (t *Top) isBeyond(first entries, row value.Row) bool {
	if len(first.List) == 0 || t.updating && first.More == 0 {
		return false
	}
	last := first.List[len(first.List)-1].Row
	return t.compare(row, last) > 0 && !t.ties(row, last) && copies(first.List) >= t.node.Limit
}

func copies(list []entry) (n int64) {
	for i := range list {
		n += list[i].Count
	}
	return n
}

// addFirst returns a copy of list with e added.
func (t *Top) addFirst(list []entry, e entry) ([]entry, error) {
	i, found := slices.BinarySearchFunc(list, e.Row, func(stored entry, row value.Row) int { return t.compare(stored.Row, row) })
	tail := list[i:]
	if found {
		e.Count, tail = e.Count+list[i].Count, tail[1:]
	}
	switch {
	case e.Count < 0:
		return nil, errUnknownRow
	case e.Count == 0:
		return slices.Concat(list[:i], tail), nil
	}
	return slices.Concat(list[:i], []entry{e}, tail), nil
}

func (t *Top) addRest(e entry) error {
	key := t.restKey(e.Row)
	if stored, ok := t.rest.Get(key); ok {
		e.Count += stored.List[0].Count
	}
	switch {
	case e.Count < 0:
		return errUnknownRow
	case e.Count == 0:
		t.rest.Delete(key)
	default:
		t.rest.Put(key, single(e))
	}
	return nil
}

// rebalance restores the invariants. It may modify first.List. previous is that list before the change.
func (t *Top) rebalance(first entries, previous []entry) entries {
	var n int64
	fits := func(list []entry, e entry) bool { return n < t.node.Limit || t.ties(e.Row, list[len(list)-1].Row) }
	for i, e := range first.List {
		if fits(first.List[:i], e) {
			n += e.Count
			continue
		}
		if t.updating {
			first.More = 1
			for _, e := range first.List[i:] {
				t.rest.Put(t.restKey(e.Row), single(e))
			}
		}
		first.List = slices.Delete(first.List, i, len(first.List))
		return first
	}
	if n >= t.node.Limit || first.More == 0 {
		return first
	}
	for key, stored := range t.rest.Range().After(t.restKey(previous[len(previous)-1].Row)).All() {
		e := stored.List[0]
		if !fits(first.List, e) {
			return first
		}
		t.rest.Delete(key)
		if first.List, n = append(first.List, e), n+e.Count; n >= t.node.Limit && !t.node.Ties {
			return first
		}
	}
	first.More = 0
	return first
}

func (t *Top) restKey(row value.Row) []byte {
	key := make([]byte, 0, 64)
	for _, by := range t.node.Order {
		key = value.AppendSortKey(key, row[by.Slot], by.Descending, by.NullsFirst)
	}
	return value.AppendRow(key, row)
}

// ties reports whether two rows share a rank.
func (t *Top) ties(a, b value.Row) bool { return t.node.Ties && t.compareSortKeys(a, b) == 0 }

// compare orders rows as their restKeys are ordered.
func (t *Top) compare(a, b value.Row) int {
	if len(a) == 0 || &a[0] == &b[0] {
		return 0
	}
	if order := t.compareSortKeys(a, b); order != 0 {
		return order
	}
	t.a, t.b = value.AppendRow(t.a[:0], a), value.AppendRow(t.b[:0], b)
	return bytes.Compare(t.a, t.b)
}

func (t *Top) compareSortKeys(a, b value.Row) int {
	for _, by := range t.node.Order {
		x, y := a[by.Slot], b[by.Slot]
		switch {
		case x.IsNull() && y.IsNull():
			continue
		case x.IsNull() || y.IsNull():
			if x.IsNull() == by.NullsFirst {
				return -1
			}
			return 1
		case by.Descending:
			x, y = y, x
		}
		if order := value.Compare(x, y); order != 0 {
			return order
		}
	}
	return 0
}

func (t *Top) close(ctx *context) {
	if first, _ := t.first.Get(); t.isFinal() {
		t.emitDifference(ctx, nil, first.List)
	}
	t.first.Clear()
}

// A placed row is in the result count times. Its rank is 0 if the result has no ranks.
type placed struct {
	row         value.Row
	rank, count int64
}

func (t *Top) place(dst []placed, list []entry) []placed {
	var n, rank int64
	for i, e := range list {
		if t.node.Ranked && (i == 0 || !t.ties(e.Row, list[i-1].Row)) {
			rank = n + 1
		}
		if !t.node.Ties {
			e.Count = min(e.Count, t.node.Limit-n)
		}
		if n += e.Count; t.node.Ties || !t.node.Ranked {
			dst = append(dst, placed{e.Row, rank, e.Count})
			continue
		}
		for k := range e.Count {
			dst = append(dst, placed{e.Row, rank + k, 1})
		}
	}
	return dst
}

// emitDifference emits the changes from one result to another. With row numbers, each replaces the row of one number.
func (t *Top) emitDifference(ctx *context, before, after []entry) {
	was, is := t.place(make([]placed, 0, 16), before), t.place(make([]placed, 0, 16), after)
	removed, added := make([]value.Row, 0, 16), make([]value.Row, 0, 16)
	for len(was) > 0 || len(is) > 0 {
		order := cmp.Compare(len(is), len(was)) // if one has ended, the other comes first
		if len(was) > 0 && len(is) > 0 {
			order = cmp.Or(t.compare(was[0].row, is[0].row), cmp.Compare(was[0].rank, is[0].rank))
		}
		var p placed
		var gained int64
		if order <= 0 {
			p, gained, was = was[0], -was[0].count, was[1:]
		}
		if order >= 0 {
			p, gained, is = is[0], gained+is[0].count, is[1:]
		}
		if gained != 0 && t.node.Ranked {
			p.row = slices.Concat(p.row, value.Row{value.NewBigInt(p.rank)})
		}
		for ; gained < 0; gained++ {
			removed = append(removed, p.row)
		}
		for ; gained > 0; gained-- {
			added = append(added, p.row)
		}
	}
	for _, c := range pairUp(removed, added) {
		ctx.Emit(c)
	}
}
