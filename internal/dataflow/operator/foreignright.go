package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A ForeignRight remembers, for every key of the right table of a join by a foreign
// key, which left rows refer to it, and answers them. The key need not have a row.
type ForeignRight[K, V, K2, V2, O any] struct {
	Spec   Spec[K2, struct{}, struct{}]
	Left   serde.Serde[K]
	Value  serde.Serde[V]
	Right  View[K2, V2]
	Joiner Joiner[KeyedEntry[K, V], V2, O]
	Answer flow.Push[K, Report[O]]

	base[K2, struct{}, struct{}]
	flow.Cache // of the store; see there why it is not embedded itself
	neverFires
	pieces      *state.Pieces
	subscribers *state.Map[[]byte, subscriber[V]] // by left key
}

// subscribersOf is the piece of state that the operator keeps.
func subscribersOf[V any](value serde.Serde[V]) *state.Map[[]byte, subscriber[V]] {
	return state.NewMap[[]byte, subscriber[V]]("rows", serde.Bytes, subscriberSerde[V]{SubscriptionSerde[V]{value}})
}

// DescribeSubscribers completes the description of the operator's store.
func DescribeSubscribers[V any](d *state.Descriptor, value serde.Serde[V]) {
	name, piece := state.Name(subscribersOf(value))
	d.Pieces = map[string]state.Piece{name: piece}
}

// Open readies the operator for a task.
func (op *ForeignRight[K, V, K2, V2, O]) Open(t *flow.Task) (*ForeignRight[K, V, K2, V2, O], error) {
	part, log, _, err := t.Store(int(op.Spec.Node), op.Spec.Descriptor)
	if err != nil {
		return nil, err
	}
	op.Joiner = joinerOnCopies(op.Joiner, rowCopier[K, V](), deepcopy.For[V2]())
	op.subscribers = subscribersOf(op.Value)
	if op.pieces, err = state.OpenPieces(part, log, []state.Declared{op.subscribers}); err != nil {
		return nil, err
	}
	op.base.Spec, op.Cache = op.Spec, op.pieces
	t.Register(op)
	return op, nil
}

// PushLeft takes what a left row says.
func (op *ForeignRight[K, V, K2, V2, O]) PushLeft(c *flow.Context, k K2, s Subscription[V]) {
	key, ok := op.keyed(c, k)
	if !ok {
		return
	}
	sub := subscriber[V]{s, c.Time, cloneHeaders(c.Headers)}
	op.with(c, key, func() {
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
		op.answer(c, sub, row)
	}
}

// PushRight takes a change of the right table: all who refer to the row hear of it.
func (op *ForeignRight[K, V, K2, V2, O]) PushRight(c *flow.Context, k K2, ch Change[V2]) {
	key, ok := op.keyed(c, k)
	if !ok || !ch.Old.Present && !ch.New.Present {
		return
	}
	op.with(c, key, func() {
		for _, sub := range op.subscribers.All() {
			if op.answer(c, sub, ch.New); c.Err != nil {
				return
			}
		}
	})
}

// with lets f use the subscribers of a key.
func (op *ForeignRight[K, V, K2, V2, O]) with(c *flow.Context, key []byte, f func()) {
	op.pieces.Begin(key, c.Time, c.Carried, false)
	f()
	if err := op.pieces.End(); err != nil {
		c.Fail(fmt.Errorf("operator %s: %w", c.Task.Names[op.Spec.Node], err))
	}
}

// answer tells what a left row and the row that it refers to make.
func (op *ForeignRight[K, V, K2, V2, O]) answer(c *flow.Context, s subscriber[V], row Entry[V2]) {
	k, err := op.Left.Decode(s.Key)
	if err != nil {
		c.Fail(notForeign(c.Task.Names[op.Spec.Node], s.Key, err))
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
		op.Answer(c, k, r)
	}
	err = c.Err
	*c = before
	c.Err = err
}

// Flush implements flow.Stateful.
func (op *ForeignRight[K, V, K2, V2, O]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.pieces.Flush(commit, nil)
}

// Each implements flow.Stateful: it shows each left row that refers to another,
// under the other's key.
func (op *ForeignRight[K, V, K2, V2, O]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.pieces.Each("", func(key string, value any) bool {
		return f(key, window.Span{}, value.(subscriber[V]).Left)
	})
}
