package operator

import (
	"hash/maphash"
	"slices"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// These combiners follow an operator with updating results. They leave out the rows that it inserts and retracts within one commit.
// Updating rows have no clock, so no SQL operator downstream depends on the times of their records.

func hasFailed(c Change, _ int64) bool { return c.Err != nil }

// SettleRow returns the combiner for an operator that has at most one row per key.
func SettleRow() stream.Combiner[Change, replacement] {
	return stream.Combiner[Change, replacement]{
		Passes: hasFailed,
		Add: func(r replacement, c Change, existed bool) replacement {
			if !existed {
				r.before = c.Old
			}
			r.after = c.New
			return r
		},
		Emit: replacement.emit,
	}
}

// A replacement is the net effect of consecutive changes.
type replacement struct{ before, after value.Row }

func (r replacement) emit(to func(Change)) {
	if c := (Change{Old: r.before, New: r.after}); c.HasEffect() {
		to(c)
	}
}

// replacements holds the changes of one key, in order.
type replacements struct {
	list     []replacement
	inserted map[uint64]int // by the hash of a row, an element of list that inserts it; made for the second change
}

// SettleRows returns the combiner for an operator with any number of rows per key. A change that retracts the row of an earlier one
// continues that one, so an update stays one Change.
func SettleRows() stream.Combiner[Change, replacements] {
	return stream.Combiner[Change, replacements]{
		Passes: hasFailed,
		Add:    replacements.add,
		Emit: func(all replacements, to func(Change)) {
			for _, r := range all.list {
				r.emit(to)
			}
		},
	}
}

func (r replacements) add(c Change, existed bool) replacements {
	if !existed {
		return replacements{list: []replacement{{c.Old, c.New}}}
	}
	if r.inserted == nil {
		r.inserted = map[uint64]int{hashOf(r.list[0].after): 0}
	}
	retracted := hashOf(c.Old)
	i, found := r.inserted[retracted]
	if found && len(c.Old) > 0 && slices.Equal(r.list[i].after, c.Old) {
		delete(r.inserted, retracted)
		r.list[i].after = c.New
	} else {
		i, r.list = len(r.list), append(r.list, replacement{c.Old, c.New})
	}
	r.inserted[hashOf(c.New)] = i
	return r
}

var rowSeed = maphash.MakeSeed()

func hashOf(row value.Row) (hash uint64) {
	for _, v := range row {
		hash = hash*31 + maphash.Comparable(rowSeed, v)
	}
	return hash
}

// A ranking is the result of a numbered top N, before and after some changes. One new row can renumber all others, so their changes
// are only made when it has settled.
type ranking struct{ before, after []entry }

// SettleRanking returns the combiner that must follow a [Top] for which [EmitsRankings] holds.
func SettleRanking(node *plan.Top) func() stream.Combiner[Change, ranking] {
	return func() stream.Combiner[Change, ranking] {
		l := &leaders{node: node}
		return stream.Combiner[Change, ranking]{
			Add: func(r ranking, c Change, existed bool) ranking {
				if !existed {
					r.before = c.ranking.before
				}
				r.after = c.ranking.after
				return r
			},
			Emit: l.renumber,
		}
	}
}
