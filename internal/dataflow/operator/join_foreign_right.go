package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// A ForeignRight stores the left rows subscribed to each right key of a foreign-key join, and responds with their join
// results. The right row need not exist.
type ForeignRight[K, V, K2, V2, O any] struct {
	Spec    Spec[K2, struct{}, struct{}]
	Left    serde.Serde[K]
	Value   serde.Serde[V]
	Right   View[K2, V2]
	Joiner  Joiner[KeyedEntry[K, V], V2, O]
	Respond flow.Push[K, Report[O]]

	base[K2, struct{}, struct{}]
	flow.Cache // the store, embedded as an interface to reduce compile time
	neverFires
	store       *store.Pieces
	subscribers *store.Map[[]byte, subscriber[V]] // by left key
}

// subscribersOf declares the state variable that holds the subscriptions.
func subscribersOf[V any](value serde.Serde[V]) *store.Map[[]byte, subscriber[V]] {
	return store.NewMap[[]byte, subscriber[V]]("rows", serde.Bytes, subscriberSerde[V]{SubscriptionSerde[V]{value}}, 0)
}

// DescribeSubscribers completes the description of the operator's store.
func DescribeSubscribers[V any](d *store.Descriptor, value serde.Serde[V]) {
	name, piece := store.Name(subscribersOf(value))
	d.Pieces = map[string]store.Piece{name: piece}
}

// Open initializes the operator for a task.
func (op *ForeignRight[K, V, K2, V2, O]) Open(t *flow.Env) (*ForeignRight[K, V, K2, V2, O], error) {
	part, log, _, err := t.Store(int(op.Spec.Node), op.Spec.Descriptor)
	if err != nil {
		return nil, err
	}
	op.Joiner = joinerOnCopies(op.Joiner, rowCopier[K, V](), deepcopy.For[V2]())
	op.subscribers = subscribersOf(op.Value)
	if op.store, err = store.OpenPieces(part, log, []store.Declared{op.subscribers}); err != nil {
		return nil, err
	}
	op.base.Spec, op.Cache = op.Spec, op.store
	t.Register(op)
	return op, nil
}

// PushLeft adds or removes a subscription, and responds to an added one.
func (op *ForeignRight[K, V, K2, V2, O]) PushLeft(c *flow.Context, k K2, s Subscription[V]) {
	key, ok := op.requireKey(c, k)
	if !ok {
		return
	}
	sub := subscriber[V]{s, c.Time, cloneHeaders(c.Headers)}
	op.withKey(c, key, func() {
		if c.Route() != nil { // a redriven subscription must not replace a later one
			if current, ok := op.subscribers.Get(s.Key); ok && current.Number > s.Number {
				c.Drop(op.Spec.Node, flow.Older)
				sub = current
				return
			}
		}
		if s.Ends {
			op.subscribers.Delete(s.Key)
		} else {
			op.subscribers.Put(s.Key, sub)
		}
	})
	if s.Ends || c.Err != nil {
		return
	}
	if row := op.Right(c, k, key); c.Err == nil {
		op.respond(c, sub, row)
	}
}

// PushRight sends a new response for every subscriber of a changed right row.
func (op *ForeignRight[K, V, K2, V2, O]) PushRight(c *flow.Context, k K2, ch Change[V2]) {
	key, ok := op.requireKey(c, k)
	if !ok || !mustForward(c, ch.Old.Present, ch.New.Present) {
		return
	}
	op.withKey(c, key, func() {
		for _, sub := range op.subscribers.All() {
			if op.respond(c, sub, ch.New); c.Err != nil {
				return
			}
		}
	})
}

// withKey calls f with op.subscribers scoped to key.
func (op *ForeignRight[K, V, K2, V2, O]) withKey(c *flow.Context, key []byte, f func()) {
	op.store.Begin(key, c.Time, c.Carried, false)
	f()
	if err := op.store.End(); err != nil {
		c.Fail(fmt.Errorf("operator %s: %w", c.Env.Names[op.Spec.Node], err))
	}
}

// respond joins a subscriber with the right row and sends the result.
func (op *ForeignRight[K, V, K2, V2, O]) respond(c *flow.Context, s subscriber[V], row Entry[V2]) {
	k, err := op.Left.Decode(s.Key)
	if err != nil {
		c.Fail(leftKeyError(c.Env.Names[op.Spec.Node], s.Key, err))
		return
	}
	before := *c
	c.Time, c.Headers, c.RawKey = row.notBefore(max(s.time, c.Time)), s.headers, nil
	r := Report[O]{From: s.From, Number: s.Number, Kind: reportNone}
	left, ok := KeyedEntry[K, V]{k, Entry[V]{s.Left, s.time, s.headers, true}}, false
	switch {
	case row.Present:
		r.Value, ok = call(c, op.Policy, op.Spec.Node, func(l KeyedEntry[K, V]) O { return op.Joiner.Pair(l, row.Value) }, left)
	case op.Joiner.Left != nil:
		r.Value, ok = call(c, op.Policy, op.Spec.Node, op.Joiner.Left, left)
	}
	if ok {
		r.Kind = reportResult
	}
	if c.Err == nil {
		op.Respond(c, k, r)
	}
	err = c.Err
	*c = before
	c.Err = err
}

// Flush implements flow.Stateful.
func (op *ForeignRight[K, V, K2, V2, O]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, nil)
}

// Each implements flow.Stateful. It yields each subscribed left value under its right key.
func (op *ForeignRight[K, V, K2, V2, O]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.store.Each("", func(key string, value any) bool {
		return f(key, window.Span{}, value.(subscriber[V]).Left)
	})
}
