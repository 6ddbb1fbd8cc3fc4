package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// A Regrouping holds the functions that aggregate the rows of a grouped table.
type Regrouping[V, A any] struct {
	Zero   func() A // if nil, First initializes the aggregate
	First  func(V) A
	Add    func(A, V) A
	Remove func(A, V) A
	// Update replaces the functions above if it is set: see aggregate.Aggregate.Update.
	Update func(a A, extra []A, before, after V, hadRow, hasRow bool) (A, []A)
	Rows   serde.Serde[V] // for the ledger of failed changes
}

// A Group is the stored state of one group: its row count and aggregate. A group without rows is absent from the result
// table.
type Group[A any] struct {
	Rows   int64
	Value  A
	Failed int64  // entries in the ledger; the group is stored while there are any
	Extra  string // the extra state of Regrouping.Update; encoded, so that the group stays free of references
}

// groupedTable aggregates a grouped table by adding new row values and retracting old ones.
type groupedTable[K, V, A any] struct {
	projectedTable[K, Group[A], A]
	regrouping Regrouping[V, A]
	apply      AddFunc[Change[V], Group[A]] // fold, for the guard
	groups     *Guard[Change[V], Group[A]]
	copyRow    deepcopy.Func[V]
	extra      listSerde[A]
}

// GroupedTable creates a task's operator for aggregating a grouped table. s.Value encodes the aggregates.
func GroupedTable[K, V, A any](t *flow.Env, s Spec[K, Change[V], A], r Regrouping[V, A]) (flow.Push[K, Change[V]], error) {
	op := &groupedTable[K, V, A]{regrouping: r, extra: listSerde[A]{s.Value}}
	if err := op.open(t, s, GroupSerde[A]{s.Value}, ofGroup[A], encodedAggregate); err != nil {
		return nil, err
	}
	op.apply = func(g Group[A], ch Change[V], _ int64, _ bool) Group[A] { return op.fold(g, ch) }
	op.groups = NewGuard[Change[V]](s.Policy, op.Value, s.Changes != nil)
	if s.Policy != nil && s.Policy.Action != flow.Stop && s.Policy.Retry == 0 { // with retries, the guard copies
		op.copyRow = deepcopy.For[V]()
	}
	op.hideEmptyGroups()
	t.Register(op)
	return op.push, nil
}

// ofGroup converts a stored group to a row of the result table.
func ofGroup[A any](e Entry[Group[A]]) Entry[A] {
	return Entry[A]{e.Value.Value, e.Time, e.Headers, e.Present && e.Value.Rows > 0}
}

// hideEmptyGroups keeps the rows that only record failures out of the table's output.
func (op *groupedTable[K, V, A]) hideEmptyGroups() {
	if next := op.Updates; next != nil {
		op.Updates = func(c *flow.Context, k K, g Group[A]) {
			c.Deleted = g.Rows <= 0 // emit restores the context
			next(c, k, g)
		}
	}
	if expired := op.expired; expired != nil {
		op.expired = func(c *flow.Context, r *store.Row[Group[A]], old Entry[Group[A]]) error {
			if old.Value.Rows <= 0 {
				return nil
			}
			return expired(c, r, old)
		}
	}
}

// Each implements flow.Stateful.
func (op *groupedTable[K, V, A]) Each(f func(key any, w window.Span, value any) bool) error {
	groups := func(visit func(string, *store.Row[Group[A]]) bool) error {
		return op.store.All(func(key string, r *store.Row[Group[A]]) bool { return r.Value.Rows <= 0 || visit(key, r) })
	}
	return op.each(groups, func(key any, w window.Span, g any) bool { return f(key, w, g.(Group[A]).Value) },
		func(*store.Row[Group[A]]) window.Span { return window.Span{} })
}

func (op *groupedTable[K, V, A]) push(c *flow.Context, k K, ch Change[V]) {
	key, ok := op.requireKey(c, k)
	if !ok || rejectReserved(c, op.Policy, op.Spec.Node, key) {
		return
	}
	if c.Replays(op.Spec.Node) {
		op.replay(c, k, key)
		return
	}
	redriven, headers := cutLedgerHeader(c.Headers)
	if redriven != "" {
		c.Headers, headers = headers, c.Headers
		defer func() { c.Headers = headers }()
	}
	r, existed, err := op.upsert(c, key)
	if err != nil {
		c.Fail(err)
		return
	}
	old, was, live := op.oldEntry(r, existed), r.Value, op.isLive(c, r, existed)
	if !live {
		r.Value = Group[A]{} // an expired group starts empty
	}
	failed := r.Value.Failed
	applied := op.applyTracked(c, r, ch, redriven)
	g := r.Value
	switch empty := g.Rows <= 0 && g.Failed == 0; {
	case !applied && live:
		if g.Failed != failed {
			op.touch(c, r)
		}
		return
	case empty && (!applied || !existed):
		if r.Value = was; !existed {
			op.store.Undo(r)
		}
		return
	case empty:
		op.store.Remove(r)
	}
	op.updateMetadata(r, c, live)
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
	op.reportChange(c, k, key, r, after)
	c.Time = ms
}

// Flush implements flow.Stateful.
func (op *groupedTable[K, V, A]) Flush(c *flow.Context, commit, watermark int64) error {
	op.groups.Reset()
	return op.projectedTable.Flush(c, commit, watermark)
}

// fold retracts the old row, then adds the new one.
func (op *groupedTable[K, V, A]) fold(g Group[A], ch Change[V]) Group[A] {
	f := &op.regrouping
	if ch.Old.Present && g.Rows <= 1 { // removing the last row resets the aggregate
		g, ch.Old.Present = Group[A]{Failed: g.Failed}, false
	}
	if f.Update != nil {
		return op.foldUpdate(g, ch)
	}
	if ch.Old.Present {
		g.Rows, g.Value = g.Rows-1, f.Remove(g.Value, ch.Old.Value)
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

func (op *groupedTable[K, V, A]) foldUpdate(g Group[A], ch Change[V]) Group[A] {
	if ch.Old.Present {
		g.Rows--
	}
	if ch.New.Present {
		g.Rows++
	}
	extra, err := op.extra.Decode(flow.View(g.Extra))
	if err != nil {
		panic(fmt.Errorf("cannot decode the stored state of a floating-point sum aggregate: %w; "+
			"the state is corrupt, so "+remedy.RestoreEarlier, err))
	}
	g.Value, extra = op.regrouping.Update(g.Value, extra, ch.Old.Value, ch.New.Value, ch.Old.Present, ch.New.Present)
	encoded, err := op.extra.Append(nil, extra)
	if err != nil {
		panic(fmt.Errorf("cannot encode the state of a floating-point sum aggregate: %w", err))
	}
	g.Extra = string(encoded)
	return g
}
