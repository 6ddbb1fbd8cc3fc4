package operator

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// leaders keeps the entries of a partition in order, and knows which of them begin within the limit. An entry is a distinct row or, with
// ties, all rows that sort equally. Between calls:
//
//   - first has exactly the entries that fewer than Limit rows precede, in order.
//   - rest has all other entries. For append-only input it stays empty, because no row ever moves up.
//   - first.More is not zero if rest may have entries.
//
// A change is applied to one of them, and entries then move across the boundary. Only filling a vacancy needs an iterator. It starts at
// the boundary, and so never passes the tombstones of entries that moved up earlier.
type leaders struct {
	node     *plan.Top
	updating bool
	first    *state.Value[entries]
	rest     *state.Map[[]byte, entries] // by entryKey
	a, b     []byte                      // scratch
}

func newLeaders(op *stream.Operator, node *plan.Top) *leaders {
	return &leaders{
		node: node, updating: !node.Inputs[0].From.Info().AppendOnly,
		first: op.Value[entries]("first"), rest: op.Map[[]byte, entries]("rest"),
	}
}

// apply replaces a row by another, given the value of first. It returns the new list of first, and whether that may differ.
func (l *leaders) apply(before entries, removed, added value.Row) (_ []entry, changed bool, err error) {
	after := before
	for _, e := range [...]entry{{Row: removed, Count: -1}, {Row: added, Count: 1}} {
		switch {
		case e.Row == nil:
		case !l.isBeyond(before, e.Row):
			after.List, err = l.addFirst(after.List, e)
			changed = true
		case l.updating:
			err = addCopies(l.rest, l.entryKey(e.Row), e)
		}
		if err != nil {
			return nil, false, err
		}
	}
	if changed {
		after = l.rebalance(after, before.List)
		setEntries(l.first, after)
	}
	return after.List, changed, nil
}

// isBeyond reports whether a row belongs in rest. While rest is empty, a row of updating input goes through first, which sets More.
func (l *leaders) isBeyond(first entries, row value.Row) bool {
	var n int64
	for i := range first.List {
		n += first.List[i].Count
	}
	return n >= l.node.Limit && (first.More != 0 || !l.updating) && l.compare(row, first.List[len(first.List)-1].Row) > 0
}

func (l *leaders) search(list []entry, row value.Row) (int, bool) {
	return slices.BinarySearchFunc(list, row, func(stored entry, row value.Row) int { return l.compare(stored.Row, row) })
}

// addFirst returns a copy of list with e added.
func (l *leaders) addFirst(list []entry, e entry) ([]entry, error) {
	i, found := l.search(list, e.Row)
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

// addCopies adds the count of e to a map's entry.
func addCopies(m *state.Map[[]byte, entries], key []byte, e entry) error {
	if stored, ok := m.Get(key); ok {
		e.Count += stored.List[0].Count
	}
	switch {
	case e.Count < 0:
		return errUnknownRow
	case e.Count == 0:
		m.Delete(key)
	default:
		m.Put(key, single(e))
	}
	return nil
}

// rebalance restores the invariants. It may modify first.List. previous is that list before the change.
func (l *leaders) rebalance(first entries, previous []entry) entries {
	var n int64
	kept := 0
	for ; kept < len(first.List) && n < l.node.Limit; kept++ {
		n += first.List[kept].Count
	}
	if l.updating {
		for _, e := range first.List[kept:] {
			first.More = 1
			l.rest.Put(l.entryKey(e.Row), single(e))
		}
	}
	if first.List = slices.Delete(first.List, kept, len(first.List)); n >= l.node.Limit || first.More == 0 {
		return first
	}
	// A change removes one row, so one entry fills the vacancy.
	for key, stored := range l.rest.Range().After(l.entryKey(previous[len(previous)-1].Row)).All() {
		l.rest.Delete(key)
		first.List = append(first.List, stored.List[0])
		return first
	}
	first.More = 0
	return first
}

// entryKey returns bytes that identify the entry of a row, and sort as compare does.
func (l *leaders) entryKey(row value.Row) []byte {
	key := make([]byte, 0, 64)
	for _, by := range l.node.Order {
		key = value.AppendSortKey(key, row[by.Slot], by.Descending, by.NullsFirst)
	}
	if l.node.Ties {
		return key
	}
	l.a = identity(l.a, row)
	return append(key, l.a...)
}

// identity returns a few bytes that tell a row from all others: its encoding or, if that is long, its digest. It overwrites buffer.
func identity(buffer []byte, row value.Row) []byte {
	if buffer = value.AppendRow(buffer[:0], row); len(buffer) < sha256.Size224 {
		return buffer
	}
	sum := sha256.Sum224(buffer)
	return append(buffer[:0], sum[:]...)
}

// compare orders rows by ORDER BY. Without ties, their identities decide next, so the result does not depend on the order of arrival.
func (l *leaders) compare(a, b value.Row) int {
	if len(a) == 0 || &a[0] == &b[0] {
		return 0
	}
	for _, by := range l.node.Order {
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
	if l.node.Ties {
		return 0
	}
	l.a, l.b = identity(l.a, a), identity(l.b, b)
	return bytes.Compare(l.a, l.b)
}

// result returns the output for a row with a rank, or nil for rank 0.
func (l *leaders) result(row value.Row, rank int64) value.Row {
	switch {
	case rank == 0:
		return nil
	case !l.node.Ranked:
		return row
	}
	return slices.Concat(row, value.Row{value.NewBigInt(rank)})
}
