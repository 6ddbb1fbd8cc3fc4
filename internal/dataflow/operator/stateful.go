package operator

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A Fold says how values become an aggregate. The functions are the user's, or
// ours for counts.
type Fold[V, A any] struct {
	// Add folds v, of a record with the event time ms, into a; existed is false if the
	// key has no aggregate yet, and a then the zero value.
	Add func(a A, v V, ms int64, existed bool) A
	// Merge joins two sessions, or the slices of a window, the earlier one first.
	Merge func(a, b A) A
	// Zero is an empty aggregate, which Merge leaves the other with; nil if there
	// is none, and windows cannot be kept by slices.
	Zero func() A
	// IgnoresValue is set for counts, which need no copies of values.
	IgnoresValue bool
}

// A Spec is what the operators with a store have in common.
type Spec[K, V, A any] struct {
	Node       int32
	Policy     *flow.Policy
	Descriptor state.Descriptor
	Key        serde.Serde[K]
	Value      serde.Serde[A]
	Fold       Fold[V, A]
	Hold       int64 // how far the operator's input is behind the task's watermark, ms

	Updates flow.Push[K, A] // nil if nobody listens
	Changes flow.Push[K, Change[A]]
	Final   flow.Push[K, A]
	Late    flow.Push[K, V]
}

// base is what the operators with a store do alike.
type base[K, V, A any] struct {
	Spec[K, V, A]
	sharing
	key   []byte       // scratch
	guard *Guard[V, A] // of aggregations; nil if they need none
}

// Node implements flow.Stateful.
func (b *base[K, V, A]) Node() int { return int(b.Spec.Node) }

// valued is keyed for operators that need a value: tombstones are dropped and
// counted too.
func (b *base[K, V, A]) valued(c *flow.Context, k K) ([]byte, bool) {
	if c.Deleted {
		c.Drop(b.Spec.Node, flow.NullValue)
		return nil, false
	}
	return b.keyed(c, k)
}

// keyed encodes the record's key. Records without a key, and tombstones where a
// value is needed, are dropped and counted.
func (b *base[K, V, A]) keyed(c *flow.Context, k K) ([]byte, bool) {
	if c.NullKey {
		c.Drop(b.Spec.Node, flow.NullKey)
		return nil, false
	}
	if c.RawKey != nil {
		return c.RawKey, true
	}
	var err error
	if b.key, err = b.Spec.Key.Append(b.key[:0], k); err != nil {
		c.Reject(b.Policy, b.Spec.Node, flow.Failed, fmt.Errorf("cannot encode the key: %w", err), 1)
		return nil, false
	}
	return flow.Bytes(b.key), true
}

// protect sets up the guard of an aggregation.
func (b *base[K, V, A]) protect() {
	if !b.Fold.IgnoresValue {
		b.guard = NewGuard[V](b.Policy, b.Value, b.Changes != nil)
	}
}

// unguarded reports whether Fold.Add can be called directly: nothing is copied, recovered or timed.
func (b *base[K, V, A]) unguarded(c *flow.Context) bool {
	return b.guard == nil && !survivesFailure(b.Policy) && c.Task.Watch == nil
}

// tryAdd calls Fold.Add under the error policy, and leaves it to the caller to store the result.
func (b *base[K, V, A]) tryAdd(c *flow.Context, r *state.Row[A], v V, existed bool) (A, bool) {
	return call(c, b.Policy, b.Spec.Node, func(v V) A { return b.guard.Add(c, r.Key(), &r.Value, b.Fold.Add, v, existed) }, v)
}

// add folds a value into a row, unless the user's function fails.
func (b *base[K, V, A]) add(c *flow.Context, r *state.Row[A], v V, existed bool) bool {
	if b.unguarded(c) {
		c.Operator = b.Spec.Node
		r.Value = b.Fold.Add(r.Value, v, c.Time, existed)
		return true
	}
	a, ok := b.tryAdd(c, r, v, existed)
	if ok {
		r.Value = a
	}
	return ok
}

// latest notes the record that went into a row: its time if it is the latest,
// and its headers, with what those before it are known by.
func (b *base[K, V, A]) latest(r *state.Row[A], c *flow.Context, existed bool) {
	if !existed || c.Time > r.Time {
		r.Time = c.Time
	}
	if len(r.Headers)+len(c.Headers) > 0 { // few records have any
		r.Headers = b.linked(r.Headers, c.Headers, existed)
	}
}

// emit hands a row on, as a record of that time, window and watermark. The
// record at hand, if there is one, is put aside.
func (b *base[K, V, A]) emit(
	c *flow.Context, next flow.Push[K, A], key string, r *state.Row[A], ms, carried int64, w window.Span, deleted bool,
) error {
	raw := flow.View(key)
	k, err := b.Spec.Key.Decode(raw)
	if err != nil {
		return fmt.Errorf("operator %s: cannot decode the key %q of its own store: %w", c.Task.Names[b.Spec.Node], key, err)
	}
	before := *c
	c.Time, c.Carried, c.Window, c.Headers, c.Deleted = ms, carried, w, r.Headers, deleted
	c.NullKey, c.RawKey, c.Source = false, raw, nil
	c.Maker, c.Row = b.Spec.Node, key
	a := r.Value
	if deleted {
		var zero A
		a = zero
	}
	began := c.Task.Emitted.Begin()
	next(c, k, a)
	c.Task.Emitted.End(began)
	err = c.Err
	*c = before
	c.Err = err
	return err
}

// each calls f with the rows of all, their keys decoded.
func (b *base[K, V, A]) each(
	all func(func(key string, r *state.Row[A]) bool) error, f func(key any, w window.Span, value any) bool,
	span func(*state.Row[A]) window.Span,
) error {
	var bad error
	err := all(func(key string, r *state.Row[A]) bool {
		k, err := b.Spec.Key.Decode([]byte(key))
		if err != nil {
			bad = fmt.Errorf("cannot decode the key %q of its own store: %w", key, err)
			return false
		}
		return f(k, span(r), deepcopy.For[any]().Of(r.Value))
	})
	return errors.Join(err, bad)
}

// fired is the watermark, in terms of the operator's input, up to which
// everything that was due has been closed. Only after idleness is it ahead of
// what records carry.
func (b *base[K, V, A]) fired(c *flow.Context) int64 {
	return flow.Behind(c.FiredAt(b.Spec.Node), b.Hold)
}

// now is the watermark by which it is judged whether a row has expired for the
// record at hand.
func (b *base[K, V, A]) now(c *flow.Context) int64 { return max(c.Carried, b.fired(c)) }
