package operator

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// A Fold holds the functions that aggregate values. They are user-defined, except for counts.
type Fold[V, A any] struct {
	// Add adds v, with event time ms, to a. If the key has no aggregate yet, existed is false and a is the zero value.
	Add func(a A, v V, ms int64, existed bool) A
	// Merge combines the aggregates of two sessions or window slices; a is the earlier one.
	Merge func(a, b A) A
	// Combine adds the partial aggregate b to a. It is nil if there are none, as for Reduce, whose Merge depends on the order.
	Combine func(a, b A) A
	// Atomic is set if a failed Add leaves a unchanged.
	Atomic bool
	// Zero returns the identity of Merge. If it is nil, windows cannot be sliced.
	Zero func() A
	// IgnoresValue is set for counts, which need no copies of values.
	IgnoresValue bool
}

// A Spec holds the configuration common to all stateful operators.
type Spec[K, V, A any] struct {
	Node       int32
	Policy     *flow.Policy
	Descriptor store.Descriptor
	Key        serde.Serde[K]
	Value      serde.Serde[A]
	Fold       Fold[V, A]
	Delay      int64 // lag of the input watermark behind the task's, in ms
	PartialID  flow.PartialID

	// Usually nil; see graph.RowCheck.
	NoKey   error
	Replace func(stored, next V) error

	Updates flow.Push[K, A] // each output is nil if it has no consumer
	Changes flow.Push[K, Change[A]]
	Final   flow.Push[K, A]
	Late    flow.Push[K, V]
}

// base implements the behavior common to all stateful operators.
type base[K, V, A any] struct {
	Spec[K, V, A]
	headerInterner
	key   []byte       // scratch
	guard *Guard[V, A] // rolls back failed aggregator calls; nil if not needed

	groupMarks *flow.GroupMarks // nil for most operators
}

// Node implements flow.Stateful.
func (b *base[K, V, A]) Node() int { return int(b.Spec.Node) }

// requireKeyAndValue is like requireKey, but also drops and counts tombstones.
func (b *base[K, V, A]) requireKeyAndValue[_ onDemand](c *flow.Context, k K) ([]byte, bool) {
	if c.Deleted {
		c.Drop(b.Spec.Node, flow.NullValue)
		return nil, false
	}
	return b.requireKey(c, k)
}

// requireKey returns the encoded key. It returns false after dropping a record with a null key or rejecting one whose
// key cannot be encoded.
func (b *base[K, V, A]) requireKey[_ onDemand](c *flow.Context, k K) ([]byte, bool) {
	if c.NullKey {
		c.Discard(b.Spec.Node, flow.NullKey, flow.KeyMissing)
		return nil, false
	}
	if c.RawKey != nil {
		return c.RawKey, true
	}
	var err error
	if b.key, err = b.Spec.Key.Append(b.key[:0], k); err != nil {
		rejectUnencodableKey(c, b.Policy, b.Spec.Node, err)
		return nil, false
	}
	return flow.Bytes(b.key), true
}

func rejectUnencodableKey(c *flow.Context, p *flow.Policy, node int32, err error) {
	c.Reject(p, node, flow.Failed, fmt.Errorf("cannot encode the key: %w", err), 1)
}

// initGuard sets up the guard of an aggregation.
func (b *base[K, V, A]) initGuard[_ onDemand]() {
	if !b.Fold.IgnoresValue {
		b.guard = NewGuard[V](b.Policy, b.Value, b.Changes != nil)
	}
}

// unguarded reports whether Fold.Add can be called directly: nothing is copied, recovered or timed.
func (b *base[K, V, A]) unguarded[_ onDemand](c *flow.Context) bool {
	return b.guard == nil && !survivesFailure(b.Policy) && c.Env.Watch == nil
}

// tryAdd calls Fold.Add under the error policy, and leaves it to the caller to store the result.
func (b *base[K, V, A]) tryAdd[_ onDemand](c *flow.Context, r *store.Row[A], v V, existed bool) (A, bool) {
	return call(c, b.Policy, b.Spec.Node, func(v V) A { return b.guard.Add(c, r.Key(), &r.Value, b.Fold.Add, v, existed) }, v)
}

// add folds a value into a row, unless the user's function fails.
func (b *base[K, V, A]) add[_ onDemand](c *flow.Context, r *store.Row[A], v V, existed bool) bool {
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

// updateMetadata advances a row's timestamp to the current record's and adopts its headers, keeping trace links to
// earlier records.
func (b *base[K, V, A]) updateMetadata[_ onDemand](r *store.Row[A], c *flow.Context, existed bool) {
	if !existed || c.Time > r.Time {
		r.Time = c.Time
	}
	if len(r.Headers)+len(c.Headers) > 0 { // few records have any
		r.Headers = b.linked(r.Headers, c.Headers, existed)
	}
}

// emit forwards a row as a record with the given event time, carried watermark and window, then restores the context.
func (b *base[K, V, A]) emit[_ onDemand](
	c *flow.Context, next flow.Push[K, A], key string, r *store.Row[A], ms, carried int64, w window.Span, deleted bool,
) error {
	raw := flow.View(key)
	k, err := b.Spec.Key.Decode(raw)
	if err != nil {
		return rejectKey(c, b.Policy, b.Spec.Node, b.Changes != nil, key, ms, w, err)
	}
	before := *c
	c.Time, c.Carried, c.Window, c.Headers, c.Deleted = ms, carried, w, flow.WithoutMarks(r.Headers), deleted
	c.NullKey, c.RawKey, c.Source = false, raw, nil
	c.Maker, c.Row = b.Spec.Node, key
	a := r.Value
	if deleted {
		var zero A
		a = zero
	}
	began := c.Env.Emitted.Begin()
	next(c, k, a)
	c.Env.Emitted.End(began)
	err = c.Err
	*c = before
	c.Err = err
	return err
}

// rejectKey handles a result whose key cannot be decoded. Keys that no function reads go from a repartition topic to the store as
// bytes, so this may be the first attempt. A change that another table depends on cannot be skipped.
func rejectKey(c *flow.Context, p *flow.Policy, node int32, hasDependents bool, key string, ms int64, w window.Span, err error) error {
	err = fmt.Errorf("cannot decode state store key %q: %w", key, err)
	switch name := c.Env.Names[node]; {
	case flow.IsTransient(err):
		return fmt.Errorf("operator %s: %w", name, err)
	case p.Action == flow.Stop || hasDependents:
		return fmt.Errorf("operator %s: %w; deploy a version whose serde decodes it", name, err)
	}
	return rejectResult(c, p, node, key, ms, w, flow.Undecodable, err, 1)
}

// rejectResult applies the error policy to a result that is not emitted, and returns the error that fails the task, if any.
func rejectResult(
	c *flow.Context, p *flow.Policy, node int32, key string, ms int64, w window.Span, reason flow.Reason, err error, attempts int,
) error {
	before := *c
	c.Time, c.Window, c.Headers, c.RawKey, c.Source = ms, w, nil, flow.View(key), nil
	c.Reject(p, node, reason, err, attempts)
	before.Err = c.Err
	*c = before
	return c.Err
}

// each calls f with the decoded key and a copy of the value of every row that all yields.
func (b *base[K, V, A]) each[_ onDemand](
	all func(func(key string, r *store.Row[A]) bool) error, f func(key any, w window.Span, value any) bool,
	span func(*store.Row[A]) window.Span,
) error {
	var bad error
	err := all(func(key string, r *store.Row[A]) bool {
		k, err := b.Spec.Key.Decode([]byte(key))
		if err != nil {
			bad = fmt.Errorf("cannot decode state store key %q: %w", key, err)
			return false
		}
		return f(k, span(r), deepcopy.For[any]().Of(r.Value))
	})
	return errors.Join(err, bad)
}

// fired returns the operator's input watermark up to which all windows and timers have fired. It exceeds a record's
// carried watermark only after an input was idle.
func (b *base[K, V, A]) fired[_ onDemand](c *flow.Context) int64 {
	return firedAt(c, b.Spec.Node, b.Delay)
}

func firedAt(c *flow.Context, node int32, delay int64) int64 {
	return flow.Behind(c.FiredAt(node), delay)
}

// expiryWatermark returns the watermark that decides whether a row has expired for the current record.
func (b *base[K, V, A]) expiryWatermark(c *flow.Context) int64 { return max(c.Carried, b.fired(c)) }
