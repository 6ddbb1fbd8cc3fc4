package operator

import (
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// Rank is the processor for the first rows of each partition with their ties: rank and WITH TIES.
//
// Any number of rows can tie, so leaders only counts them, and members holds them. They are read when their rank changes, which changes
// each of their results anyway.
type Rank struct {
	*leaders
	closer
	members *state.Map[[]byte, entries] // by entryKey ‖ identity; for append-only input, only those in the result
}

// NewRank returns the constructor of a node's processor.
func NewRank(node *plan.Top) func(*stream.Operator) *Rank {
	return func(op *stream.Operator) *Rank {
		op.ComputedOutput()
		t := &Rank{leaders: newLeaders(op, node), members: op.Map[[]byte, entries]("members")}
		t.closer = newCloser(op, node.Closing, t.close)
		return t
	}
}

// Process applies a change to its partition.
func (t *Rank) Process(ctx *context, r record) error {
	c := r.Value
	first, exists := t.first.Get()
	if !t.admit(ctx, c.New, !exists) {
		return nil
	}
	list, changed, err := t.apply(first, t.sortValues(c.Old), t.sortValues(c.New))
	if err == nil {
		err = t.addMember(c.Old, -1)
	}
	if err != nil || !changed && !t.updating {
		return err
	}
	if changed { // members now has just the rows that are there both before and after
		was, is := t.ranks(first.List), t.ranks(list)
		for _, e := range first.List {
			t.move(ctx, e.Row, was(e.Row), is(e.Row))
		}
		// An entry that has moved up is the last. Any other new one has only the new row.
		if n := len(list); t.updating && n > 0 && was(list[n-1].Row) == 0 {
			t.move(ctx, list[n-1].Row, 0, is(list[n-1].Row))
		}
		if !t.isFinal() {
			emit(ctx, t.result(c.Old, was(c.Old)), t.result(c.New, is(c.New)), nil)
		}
	}
	return t.addMember(c.New, 1)
}

// sortValues returns a row with NULL in place of all values that it is not sorted by.
func (t *Rank) sortValues(row value.Row) value.Row {
	if row == nil {
		return nil
	}
	values := make(value.Row, len(row))
	for _, by := range t.node.Order {
		values[by.Slot] = row[by.Slot]
	}
	return values
}

func (t *Rank) addMember(row value.Row, count int64) error {
	if row == nil {
		return nil
	}
	t.b = identity(t.b, row)
	return addCopies(t.members, append(t.entryKey(row), t.b...), entry{Row: row, Count: count})
}

// ranks returns a function for the rank of a row, which is 0 if the list has no entry for it. If nothing reads ranks, all others are 1.
func (t *Rank) ranks(list []entry) func(value.Row) int64 {
	preceding := make([]int64, len(list))
	for i := 1; i < len(list) && t.node.Ranked; i++ {
		preceding[i] = preceding[i-1] + list[i-1].Count
	}
	return func(row value.Row) int64 {
		if row != nil {
			if i, ok := t.search(list, row); ok {
				return preceding[i] + 1
			}
		}
		return 0
	}
}

// move gives the members that tie with a row another rank.
func (t *Rank) move(ctx *context, tied value.Row, from, to int64) {
	if from == to || t.isFinal() && to != 0 {
		return
	}
	for key, stored := range t.members.Range().Prefix(t.entryKey(tied)).All() {
		if to == 0 && !t.updating {
			t.members.Delete(key)
		}
		if !t.isFinal() {
			t.emitCopies(ctx, stored.List[0], from, to)
		}
	}
}

func (t *Rank) emitCopies(ctx *context, e entry, from, to int64) {
	c := Change{Old: t.result(e.Row, from), New: t.result(e.Row, to)}
	for range e.Count {
		ctx.Emit(c)
	}
}

func (t *Rank) close(ctx *context) {
	first, _ := t.first.Get()
	rank := t.ranks(first.List)
	for key, stored := range t.members.Range().All() {
		if t.members.Delete(key); t.isFinal() {
			t.emitCopies(ctx, stored.List[0], 0, rank(stored.List[0].Row))
		}
	}
	t.first.Clear()
}
