package operator

import "github.com/weirstream/weir/internal/dataflow/flow"

// A KeyedEntry is a table row with its key. It is the only input of table functions, which may be called repeatedly for
// the same row.
type KeyedEntry[K, V any] struct {
	Key K
	Entry[V]
}

// FilterView returns a view of the rows that satisfy keep.
func FilterView[K, V any](node int32, p *flow.Policy, keep func(KeyedEntry[K, V]) bool, of View[K, V]) View[K, V] {
	keep = onCopy(keep, rowCopier[K, V]())
	return func(c *flow.Context, k K, key []byte) Entry[V] {
		e := of(c, k, key)
		e.Present = e.Present && !c.IsMarked(node, key)
		return filtered(e, func() (bool, bool) { return reevaluate(c, p, node, keep, KeyedEntry[K, V]{k, e}) })
	}
}

// FilterChanges forwards the changes of a filtered table. A row that stops satisfying keep becomes a deletion. Nothing
// is emitted if neither the old nor the new row satisfies it.
func FilterChanges[K, V any](
	node int32, p *flow.Policy, keep func(KeyedEntry[K, V]) bool, next flow.Push[K, Change[V]],
) flow.Push[K, Change[V]] {
	keep = onCopy(keep, rowCopier[K, V]())
	return func(c *flow.Context, k K, ch Change[V]) {
		ch.Old = filtered(ch.Old, func() (bool, bool) { return evaluateOld(c, p, node, keep, KeyedEntry[K, V]{k, ch.Old}) })
		ch.New = filtered(ch.New, func() (bool, bool) { return evaluateNew(c, p, node, keep, KeyedEntry[K, V]{k, ch.New}) })
		if mustForward(c, ch.Old.Present, ch.New.Present) {
			next(c, k, ch)
		}
	}
}

func filtered[V any](e Entry[V], keep func() (bool, bool)) Entry[V] {
	if e.Present {
		if yes, ok := keep(); ok && yes {
			return e
		}
	}
	return Entry[V]{}
}

// MapView returns a view that applies f to each row.
func MapView[K, V, U any](node int32, p *flow.Policy, f func(KeyedEntry[K, V]) U, of View[K, V]) View[K, U] {
	f = onCopy(f, rowCopier[K, V]())
	return func(c *flow.Context, k K, key []byte) Entry[U] {
		e := of(c, k, key)
		e.Present = e.Present && !c.IsMarked(node, key)
		return mapped(e, func() (U, bool) { return reevaluate(c, p, node, f, KeyedEntry[K, V]{k, e}) })
	}
}

// MapChanges applies f to the old and new row of each change.
func MapChanges[K, V, U any](
	node int32, p *flow.Policy, f func(KeyedEntry[K, V]) U, next flow.Push[K, Change[U]],
) flow.Push[K, Change[V]] {
	f = onCopy(f, rowCopier[K, V]())
	return func(c *flow.Context, k K, ch Change[V]) {
		was := mapped(ch.Old, func() (U, bool) { return evaluateOld(c, p, node, f, KeyedEntry[K, V]{k, ch.Old}) })
		is := mapped(ch.New, func() (U, bool) { return evaluateNew(c, p, node, f, KeyedEntry[K, V]{k, ch.New}) })
		if mustForward(c, was.Present, is.Present) {
			next(c, k, Change[U]{was, is})
		}
	}
}

// mapped returns e with the value from f, or an absent entry if f fails.
func mapped[V, U any](e Entry[V], f func() (U, bool)) Entry[U] {
	if e.Present {
		if u, ok := f(); ok {
			return Entry[U]{u, e.Time, e.Headers, true}
		}
	}
	return Entry[U]{}
}
