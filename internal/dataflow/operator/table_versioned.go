package operator

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// A Versioned is a table that retains the recent history of each key. Tombstones are stored as timestamped versions
// too.
type Versioned[K, V any] struct {
	base[K, V, []store.Version[V]]
	flow.Cache // the store, embedded as an interface to reduce compile time
	neverCloses
	store            *store.Versioned[V]
	lag              int64 // maximum lag of lookups behind the input watermark, in ms
	reportedDeadline int64 // earliest deadline reported to the task
	ended            bool  // a bounded run has ended; its infinite watermark must not expire rows
}

// NewVersioned creates a task's versioned table. Feed it with Push.
func NewVersioned[K, V any](t *flow.Env, s Spec[K, V, V]) (*Versioned[K, V], error) {
	part, log, _, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	versions, err := store.OpenVersioned(part, log, s.Value)
	if err != nil {
		return nil, err
	}
	op := &Versioned[K, V]{
		base: base[K, V, []store.Version[V]]{Spec: Spec[K, V, []store.Version[V]]{
			Node: s.Node, Policy: s.Policy, Descriptor: s.Descriptor, Key: s.Key, Delay: s.Delay,
		}},
		Cache: versions, store: versions,
	}
	for _, delay := range t.Delays {
		op.lag = max(op.lag, delay-s.Delay)
	}
	op.reportedDeadline = op.Deadline()
	t.Register(op)
	return op, nil
}

// Push stores a version. A version older than the history retention is dropped and counted as late.
func (op *Versioned[K, V]) Push(c *flow.Context, k K, value V) {
	key, ok := op.requireKey(c, k)
	if !ok || rejectReserved(c, op.Policy, op.Spec.Node, key) {
		return
	}
	v := store.Version[V]{Value: value, Time: c.Time, Carried: c.Carried, Deleted: c.Deleted}
	if op.store.TooOld(v) {
		c.Discard(op.Spec.Node, flow.Late, flow.TooLate)
		return
	}
	r, err := op.store.Put(key, v, op.horizon(op.fired(c)))
	if err != nil {
		c.Fail(err)
		return
	}
	op.store.Touch(r)
	if d := op.Deadline(); d < op.reportedDeadline {
		op.reportedDeadline = d
		c.Env.LowerDeadline(int(op.Spec.Node), d)
	}
}

// horizon returns the earliest time that a lookup may still request at the watermark.
func (op *Versioned[K, V]) horizon(watermark int64) int64 {
	return flow.Behind(flow.Behind(watermark, op.lag), op.Descriptor.TTL)
}

// Deadline implements flow.Stateful.
func (op *Versioned[K, V]) Deadline() int64 {
	d := op.store.NextDue(store.Expiry)
	if op.ended || d >= math.MaxInt64-op.lag {
		return math.MaxInt64
	}
	return d + op.lag + 1
}

// NextResult implements flow.Stateful.
func (op *Versioned[K, V]) NextResult() int64 { return math.MaxInt64 }

// Fire implements flow.Stateful. It removes keys that were deleted before the horizon.
func (op *Versioned[K, V]) Fire(_ *flow.Context, watermark int64, limit int) (bool, error) {
	if op.ended = watermark == math.MaxInt64; op.ended {
		return false, nil
	}
	for ; ; limit-- {
		r, at, err := op.store.Due(store.Expiry, flow.Behind(watermark, op.lag+1))
		if r == nil || err != nil || limit <= 0 {
			op.reportedDeadline = op.Deadline()
			return r != nil, err
		}
		r.Time = at // for the tombstone
		op.store.Remove(r)
	}
}

// Flush implements flow.Stateful.
func (op *Versioned[K, V]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, nil)
}

// Each implements flow.Stateful. It yields the newest version of each key that is not deleted.
func (op *Versioned[K, V]) Each(f func(key any, w window.Span, value any) bool) error {
	span := func(*store.Row[[]store.Version[V]]) window.Span { return window.Span{} }
	return op.each(op.store.All, func(key any, w window.Span, value any) bool {
		h := value.([]store.Version[V])
		newest := h[len(h)-1]
		return newest.Deleted || f(key, w, newest.Value)
	}, span)
}

// DescribeHistory returns the store descriptor's encoding name for a versioned table.
func DescribeHistory[V any](value serde.Serde[V]) string {
	return "history(" + serde.Describe(value) + ")"
}
