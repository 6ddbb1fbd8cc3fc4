package operator

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A Versioned keeps the recent history of every key; tombstones end a version
// too, and keep their time.
type Versioned[K, V any] struct {
	base[K, V, []state.Version[V]]
	flow.Cache // of the store; see there why it is not embedded itself
	neverCloses
	store   *state.Versioned[V]
	lag     int64 // how far those who look things up may be behind the operator's own input, ms
	nearest int64 // the earliest deadline that the task knows of
	ended   bool  // a bounded run has: its end is no time at which anything expires
}

// NewVersioned makes the operator for one task. Its input is Push.
func NewVersioned[K, V any](t *flow.Task, s Spec[K, V, V]) (*Versioned[K, V], error) {
	part, log, _, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	store, err := state.OpenVersioned(part, log, s.Value)
	if err != nil {
		return nil, err
	}
	op := &Versioned[K, V]{
		base: base[K, V, []state.Version[V]]{Spec: Spec[K, V, []state.Version[V]]{
			Node: s.Node, Policy: s.Policy, Descriptor: s.Descriptor, Key: s.Key, Hold: s.Hold,
		}},
		Cache: store, store: store,
	}
	for _, hold := range t.Holds {
		op.lag = max(op.lag, hold-s.Hold)
	}
	op.nearest = op.Deadline()
	t.Register(op)
	return op, nil
}

// Push takes a version. One that is older than history reaches back is dropped
// and counted.
func (op *Versioned[K, V]) Push(c *flow.Context, k K, value V) {
	key, ok := op.keyed(c, k)
	if !ok || rejectReserved(c, op.Policy, op.Spec.Node, key) {
		return
	}
	v := state.Version[V]{Value: value, Time: c.Time, Carried: c.Carried, Deleted: c.Deleted}
	if op.store.TooOld(v) {
		c.Drop(op.Spec.Node, flow.Late)
		return
	}
	r, err := op.store.Put(key, v, op.horizon(op.fired(c)))
	if err != nil {
		c.Fail(err)
		return
	}
	op.store.Touch(r)
	if d := op.Deadline(); d < op.nearest {
		op.nearest = d
		c.Task.Lower(int(op.Spec.Node), d)
	}
}

// horizon is the earliest time that may still be asked for at a watermark.
func (op *Versioned[K, V]) horizon(watermark int64) int64 {
	return flow.Behind(flow.Behind(watermark, op.lag), op.Descriptor.TTL)
}

// Deadline implements flow.Stateful.
func (op *Versioned[K, V]) Deadline() int64 {
	d := op.store.NextDue(state.Expiry)
	if op.ended || d >= math.MaxInt64-op.lag {
		return math.MaxInt64
	}
	return d + op.lag + 1
}

// Fire implements flow.Stateful: it forgets keys that were deleted before what
// may still be asked for.
func (op *Versioned[K, V]) Fire(_ *flow.Context, watermark int64, limit int) (bool, error) {
	if op.ended = watermark == math.MaxInt64; op.ended {
		return false, nil
	}
	for ; ; limit-- {
		r, at, err := op.store.Due(state.Expiry, flow.Behind(watermark, op.lag+1))
		if r == nil || err != nil || limit <= 0 {
			op.nearest = op.Deadline()
			return r != nil, err
		}
		r.Time = at // of the tombstone
		op.store.Remove(r)
	}
}

// Flush implements flow.Stateful.
func (op *Versioned[K, V]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, nil)
}

// Each implements flow.Stateful: it shows the newest version of each key that is
// not deleted.
func (op *Versioned[K, V]) Each(f func(key any, w window.Span, value any) bool) error {
	span := func(*state.Row[[]state.Version[V]]) window.Span { return window.Span{} }
	return op.each(op.store.All, func(key any, w window.Span, value any) bool {
		h := value.([]state.Version[V])
		newest := h[len(h)-1]
		return newest.Deleted || f(key, w, newest.Value)
	}, span)
}

// Describe names the encoding of a history of values.
func DescribeHistory[V any](value serde.Serde[V]) string {
	return "history(" + serde.Describe(value) + ")"
}
