package operator

import (
	"iter"
	"slices"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// Limits of the rows that a multiset keeps in one value.
const (
	maxInlineRows  = 8
	maxInlineBytes = 4 << 10
)

// A multiset holds the rows of the current key, with their counts.
//
// Most keys have few rows. Those are one value, which is read without an iterator, and leaves no tombstone when a row is replaced. Beyond
// the limits, all rows move to a map, and the value only counts them until the last is gone.
type multiset struct {
	inline  *state.Value[entries]
	spilled *state.Map[[]byte, entries] // by the identity of the row
	scratch []byte
}

func newMultiset(op *stream.Operator, name string) *multiset {
	return &multiset{inline: op.Value[entries](name), spilled: op.Map[[]byte, entries](name + "-spilled")}
}

func (m *multiset) keyOf(row value.Row) []byte {
	m.scratch = identity(m.scratch, row)
	return slices.Clone(m.scratch)
}

// all yields a snapshot of the entries.
func (m *multiset) all() iter.Seq[entry] {
	return m.allOf(m.head())
}

func (m *multiset) head() entries {
	head, _ := m.inline.Get()
	return head
}

// allOf is all for a caller that has read the head.
func (m *multiset) allOf(head entries) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		for _, e := range head.List {
			if !yield(e) {
				return
			}
		}
		if head.More == 0 {
			return
		}
		for _, stored := range m.spilled.Range().All() {
			if !yield(stored.List[0]) {
				return
			}
		}
	}
}

func (m *multiset) contains(row value.Row) bool {
	if head := m.head(); head.More == 0 {
		return indexOf(head.List, row) >= 0
	}
	_, ok := m.spilled.Get(m.keyOf(row))
	return ok
}

func indexOf(list []entry, row value.Row) int {
	return slices.IndexFunc(list, func(e entry) bool { return slices.EqualFunc(e.Row, row, value.Identical) })
}

// add adds copies of a row, or removes them if count is negative, and sets its matches.
func (m *multiset) add(row value.Row, count, matches int64) error {
	head := m.head()
	e := entry{row, count, matches}
	if head.More > 0 {
		return m.addSpilled(head, e)
	}
	list := append(make([]entry, 0, len(head.List)+1), head.List...)
	i := indexOf(list, row)
	switch {
	case i < 0 && count <= 0:
		return errUnknownRow
	case i < 0:
		if list = append(list, e); m.isTooLarge(list) {
			for _, e := range list {
				m.spilled.Put(m.keyOf(e.Row), single(e))
			}
			head.More, list = int64(len(list)), nil
		}
	case list[i].Count+count == 0:
		list = slices.Delete(list, i, i+1)
	default:
		list[i].Count, list[i].Matches = list[i].Count+count, matches
	}
	setEntries(m.inline, entries{list, head.More})
	return nil
}

func (m *multiset) isTooLarge(list []entry) bool {
	if len(list) == 1 {
		return false
	}
	m.scratch, _ = entriesSerde{}.Append(m.scratch[:0], entries{List: list})
	return len(list) > maxInlineRows || len(m.scratch) > maxInlineBytes
}

func (m *multiset) addSpilled(head entries, e entry) error {
	key := m.keyOf(e.Row)
	stored, ok := m.spilled.Get(key)
	switch {
	case !ok && e.Count <= 0:
		return errUnknownRow
	case !ok:
		m.spilled.Put(key, single(e))
		setEntries(m.inline, entries{More: head.More + 1})
	case stored.List[0].Count+e.Count == 0:
		m.spilled.Delete(key)
		setEntries(m.inline, entries{More: head.More - 1})
	default:
		e.Count += stored.List[0].Count
		m.spilled.Put(key, single(e))
	}
	return nil
}

func setEntries(v *state.Value[entries], e entries) {
	if len(e.List) == 0 && e.More == 0 {
		v.Clear()
	} else {
		v.Set(e)
	}
}
