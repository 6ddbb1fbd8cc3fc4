package operator

import (
	"encoding/binary"
	"errors"

	"github.com/weirstream/weir/internal/flow"
	"github.com/weirstream/weir/serde"
)

// A Regrouping says how the rows of a group become its aggregate.
type Regrouping[V, A any] struct {
	Zero   func() A // nil: the first row is the aggregate
	First  func(V) A
	Add    func(A, V) A
	Remove func(A, V) A
}

// A Group is what is kept of a group: how many rows are in it, and what they come
// to. A group without rows is none.
type Group[A any] struct {
	Rows  int64
	Value A
}

// GroupSerde encodes groups: varint rows | value.
type GroupSerde[A any] struct{ Value serde.Serde[A] }

// Append implements serde.Serde.
func (s GroupSerde[A]) Append(dst []byte, g Group[A]) ([]byte, error) {
	return s.Value.Append(binary.AppendVarint(dst, g.Rows), g.Value)
}

// Decode implements serde.Serde.
func (s GroupSerde[A]) Decode(src []byte) (g Group[A], err error) {
	n := 0
	if g.Rows, n = binary.Varint(src); n <= 0 {
		return g, errors.New("a group is cut short")
	}
	g.Value, err = s.Value.Decode(src[n:])
	return g, err
}

// Describe says what the serde writes.
func (s GroupSerde[A]) Describe() string { return "group of " + serde.Describe(s.Value) }

// groupedTable folds the rows of a table into their groups, and out again.
type groupedTable[K, V, A any] struct {
	kept[K, Group[A], A]
	regrouping Regrouping[V, A]
	apply      AddFunc[Change[V], Group[A]] // fold, for the guard
	groups     *Guard[Change[V], Group[A]]
}

// GroupedTable makes the operator for one task. Value of the spec is the serde of
// aggregates.
func GroupedTable[K, V, A any](t *flow.Task, s Spec[K, Change[V], A], r Regrouping[V, A]) (flow.Push[K, Change[V]], error) {
	op := &groupedTable[K, V, A]{regrouping: r}
	if err := op.open(t, s, GroupSerde[A]{s.Value}, ofGroup[A], comesTo); err != nil {
		return nil, err
	}
	op.apply = func(g Group[A], ch Change[V], _ int64, _ bool) Group[A] { return op.fold(g, ch) }
	op.groups = NewGuard[Change[V]](s.Policy, op.Value, s.Changes != nil)
	t.Register(op)
	return op.push, nil
}

// ofGroup is what a group comes to.
func ofGroup[A any](e Entry[Group[A]]) Entry[A] {
	return Entry[A]{e.Value.Value, e.Time, e.Headers, e.Present}
}

// ValueIn is what an encoded group comes to.
func ValueIn(group []byte) []byte { return comesTo(group) }

// comesTo is the part of an encoded group that its rows come to: that another row
// has come is no change of it.
func comesTo(group []byte) []byte {
	_, n := binary.Varint(group)
	return group[max(n, 0):]
}

func (op *groupedTable[K, V, A]) push(c *flow.Context, k K, ch Change[V]) {
	key, ok := op.keyed(c, k)
	if !ok {
		return
	}
	r, existed, err := op.store.Upsert(key)
	if err != nil {
		c.Fail(err)
		return
	}
	old, was, live := op.before(r, existed), r.Value, op.live(c, r, existed)
	if !live {
		r.Value = Group[A]{} // whose time is over, it begins anew
	}
	g, ok := call(c, op.Policy, op.Spec.Node, func(g Group[A]) Group[A] {
		if op.groups == nil {
			return op.fold(g, ch)
		}
		return op.groups.Add(c, r.Key(), &r.Value, op.apply, ch, live)
	}, r.Value)
	if live {
		was = r.Value // the guard restores it after a failure
	}
	switch r.Value = g; {
	case !ok || g.Rows <= 0 && !existed:
		if r.Value = was; !existed {
			op.store.Undo(r)
		}
		return
	case g.Rows <= 0:
		op.store.Remove(r)
	}
	op.latest(r, c, live)
	op.touch(c, r)
	if op.Changes == nil {
		return
	}
	after := Change[Group[A]]{Old: old}
	if g.Rows > 0 {
		after.New = entryOf(r)
	}
	ms := c.Time
	c.Time = r.Time // also for a tombstone, which has no entry to take it from
	report(c, op.Changes, k, key, after)
	c.Time = ms
}

// Flush implements flow.Stateful.
func (op *groupedTable[K, V, A]) Flush(c *flow.Context, commit, watermark int64) error {
	op.groups.Reset()
	return op.kept.Flush(c, commit, watermark)
}

// fold takes the old row out before it puts the new one in.
func (op *groupedTable[K, V, A]) fold(g Group[A], ch Change[V]) Group[A] {
	f := op.regrouping
	if ch.Old.Present && g.Rows > 0 {
		if g.Rows--; g.Rows > 0 {
			g.Value = f.Remove(g.Value, ch.Old.Value)
		}
	}
	if !ch.New.Present {
		return g
	}
	switch g.Rows++; {
	case g.Rows > 1:
		g.Value = f.Add(g.Value, ch.New.Value)
	case f.Zero == nil:
		g.Value = f.First(ch.New.Value)
	default:
		g.Value = f.Add(f.Zero(), ch.New.Value)
	}
	return g
}
