package operator

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// MapDurable is TryMap for a slow function. It stores each record, calls the function after the commit, and emits the
// result in the transaction that deletes the record. Only the conversions between bytes and user types are generic; see
// durable for the rest.
type MapDurable[K, V, U any] struct {
	Node       int32
	Policy     *flow.Policy
	Descriptor store.Descriptor
	Key        serde.Serde[K]
	Value      serde.Serde[V]
	Calls      int
	Next       flow.Push[K, U]
	// Call may outlive the task, so it must not refer to it. c is read-only and has no Env.
	Call func(ctx context.Context, c *flow.Context, idempotencyKey string, k K, v V) (U, error)
}

// Open creates the operator for one task, with the records that its store holds.
func (m MapDurable[K, V, U]) Open(t *flow.Env) (flow.Push[K, V], error) {
	op := &durable{node: m.Node, policy: m.Policy, calls: m.Calls, task: t, bind: m.bind, emit: m.emitter(), inspect: m.inspect}
	if err := op.open(m.Descriptor); err != nil {
		return nil, err
	}
	keys := &base[K, V, struct{}]{Spec: Spec[K, V, struct{}]{Node: m.Node, Policy: m.Policy, Key: m.Key}}
	return func(c *flow.Context, k K, v V) {
		key, ok := keys.requireKey(c, k)
		switch {
		case !ok:
		case c.Deleted && op.last[string(key)] == nil:
			var zero U
			m.Next(c, k, zero)
		case c.Deleted:
			op.add(c, key, nil)
		default:
			c.Operator = m.Node
			value, err := m.Value.Append(nil, v)
			if err != nil {
				c.Reject(m.Policy, m.Node, flow.Failed, fmt.Errorf("cannot encode the value: %w", err), 1)
				return
			}
			op.add(c, key, value)
		}
	}, nil
}

// A callResult is the decoded key of an attempt and the value that its call returned.
type callResult[K, U any] struct {
	key   K
	value U
}

// bind decodes a stored record for one attempt, so that each attempt owns its value.
func (m MapDurable[K, V, U]) bind(a *attempt) error {
	k, v, err := m.decode(a.context.RawKey, a.value, a.context.Deleted)
	result, call := &callResult[K, U]{key: k}, m.Call
	a.result, a.claim.input = result, sizeAt(&k)+sizeAt(&v)
	a.call = func(ctx context.Context) (err error) {
		result.value, err = call(ctx, &a.context, a.record.idempotencyKey, k, v)
		return err
	}
	return err
}

// emitter returns the function that forwards the result of an attempt. Operators downstream may modify the result, so the attempt
// keeps a copy in case the transaction is aborted.
func (m MapDurable[K, V, U]) emitter() func(*flow.Context, *attempt) {
	copyResult := deepcopy.For[U]()
	return func(c *flow.Context, a *attempt) {
		result := a.result.(*callResult[K, U])
		value := result.value
		result.value = copyResult.Of(value)
		m.Next(c, result.key, value)
	}
}

func (m MapDurable[K, V, U]) decode(key, value []byte, deleted bool) (k K, v V, err error) {
	if k, err = m.Key.Decode(key); err == nil && !deleted {
		v, err = m.Value.Decode(value)
	}
	return k, v, err
}

func (m MapDurable[K, V, U]) inspect(key, value []byte, deleted bool) (any, any, error) {
	return m.decode(key, value, deleted)
}

// Each implements flow.Stateful.
func (op *durable) Each(f func(key any, w window.Span, value any) bool) error {
	var bad error
	err := op.store.All(func(rowKey string, r *store.Row[[]byte]) bool {
		var p *pendingRecord
		var k, v any
		if p, bad = parsePendingKey(rowKey); bad == nil {
			k, v, bad = op.inspect([]byte(p.key), r.Value, p.deleted)
		}
		return bad == nil && f(k, window.Span{}, v)
	})
	if err != nil {
		return err
	}
	return bad
}
