package stream

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
)

// MapAsync replaces each value with the result of f, a function that may block, such as a call to an external service.
// An error from f is handled by the stream's error policy; see [Stream.OnError]. Each task runs up to n calls
// concurrently, in separate goroutines; calls for the same key run sequentially. Results are emitted in input order, so
// downstream operators see the same output as with TryMap. A slow call delays the records after it, of which up to 4n
// are buffered. Large records or results lower both numbers, so that they fit in the memory limit.
//
// If records from another topic reach the same downstream operator (a join, or an aggregation after Merge), they wait
// for all earlier calls to finish. If the results rejoin another branch of the same input (Split followed by Merge),
// calls run one at a time. A Repartition after MapAsync removes both restrictions.
//
// A commit waits for all pending calls, so the calls of one commit interval should finish within the transaction
// timeout. ctx is canceled when the task stops, and errors returned after that are ignored. After a crash, calls whose
// results were not committed are repeated; see [IdempotencyKey].
//
// The returned stream needs no sink if f is called only for its side effects.
//
// Calls for records without a key are unordered. Retries run concurrently with other calls, and the error policy is
// applied in input order. Two calls of To for one topic are unordered, and cause no waiting.
func (s Stream[K, V]) MapAsync[U any](n int, f func(ctx context.Context, v V) (U, error)) Stream[K, U] {
	return Stream[K, U]{mapAsync(s.h, n, f, func(ctx context.Context, _ *flow.Context, _ K, v V) (U, error) { return f(ctx, v) })}
}

// MapAsyncRecord replaces each value with the result of f, a function that may block. f receives the whole [Record],
// including its key, timestamp and headers. Each task runs up to n calls concurrently and emits the results in input
// order. An error from f is handled by the stream's error policy; see [Stream.OnError]. Tombstones are forwarded
// without calling f. See [Stream.MapAsync] for commits and cancellation.
func (s Stream[K, V]) MapAsyncRecord[U any](n int, f func(ctx context.Context, r Record[K, V]) (U, error)) Stream[K, U] {
	g := func(ctx context.Context, c *flow.Context, k K, v V) (U, error) { return f(ctx, recordOf(c, k, v)) }
	return Stream[K, U]{mapAsync(s.h, n, f, g).markWindowSeen()}
}

// mapAsync adds an operator that runs up to n calls concurrently. user is the function that call wraps, and is checked
// for nil.
func mapAsync[K, V, U any](
	s handle[K, V], n int, user any, call func(ctx context.Context, c *flow.Context, k K, v V) (U, error),
) handle[K, U] {
	top := s.top
	node := top.graph.Add(graph.Stateless, graph.OpMapAsync, "", s.at.node)
	requireFuncs(top, node, user)
	node.Use() // no sink is required, since the call may exist only for its side effects
	node.Check = func(*graph.Node) error {
		key, err := serdeOf[K](top)
		if err == nil {
			err = serde.CheckKey(key)
		}
		if n < 1 || n > maxAsync {
			err = errors.Join(err, fmt.Errorf("MapAsync has invalid concurrency %d: must be between 1 and %d", n, maxAsync))
		}
		return err
	}
	out := &outlet[K, U]{node: node}
	attach(s.at, node, func(t *flow.Env) (flow.Push[K, V], error) {
		next, err := out.build(t)
		if err != nil {
			return nil, err
		}
		key, err := serdeOf[K](top)
		naming := t.IdempotencyScheme(node.ID)
		return operator.MapAsync[K, V, U]{
			Node: int32(node.ID), Policy: node.Policy, Key: key, Calls: n, Next: next,
			Call: func(c *flow.Context, k K, v V) (U, error) {
				return call(withIdempotencyKey(t.Life, c, naming), c, k, v)
			},
		}.Open(t), err
	})
	return handle[K, U]{top: top, at: out}
}

// maxAsync is the maximum number of concurrent MapAsync calls per task.
const maxAsync = 10_000
