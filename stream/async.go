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

// MapAsync is TryMap for a function that waits, as for another service: in each
// task up to n calls run at once, in goroutines of their own, those of one key one
// after the other. Results leave in the order of the records, so that slow calls
// hold back those behind them, of which up to 4n wait; all that follows is as if
// TryMap stood there.
//
// Records of other topics that get to where results go, as in a join or an
// aggregate behind Merge, wait until the calls before them have ended. Calls are
// made one at a time if results meet there what was made of the same records, as
// after Split and Merge. A Repartition between lets both run free.
//
// A commit waits for all calls. All that is called for in an interval should
// therefore take less than the transaction timeout. ctx ends when the task must; a
// call that fails then counts for nothing. After a crash, calls whose results were
// not committed are made again.
//
// A chain may end here: what a call does elsewhere is then all that comes of it.
func (s Stream[K, V]) MapAsync[U any](n int, f func(ctx context.Context, v V) (U, error)) Stream[K, U] {
	return Stream[K, U]{mapAsync(s.h, n, f, func(ctx context.Context, _ *flow.Context, _ K, v V) (U, error) { return f(ctx, v) })}
}

// MapAsyncRecord is MapAsync with sight of the record. Tombstones pass it by.
func (s Stream[K, V]) MapAsyncRecord[U any](n int, f func(ctx context.Context, r Record[K, V]) (U, error)) Stream[K, U] {
	g := func(ctx context.Context, c *flow.Context, k K, v V) (U, error) { return f(ctx, recordOf(c, k, v)) }
	return Stream[K, U]{mapAsync(s.h, n, f, g).looked()}
}

// mapAsync adds the operator of n calls at once; user is the function that call calls.
func mapAsync[K, V, U any](
	s handle[K, V], n int, user any, call func(ctx context.Context, c *flow.Context, k K, v V) (U, error),
) handle[K, U] {
	top := s.top
	node := top.graph.Add(graph.Stateless, "map-async", "", s.at.node)
	given(top, node, user)
	node.HoldsBack = true
	node.Use() // a call may be all that is wanted
	node.Check = func(*graph.Node) error {
		key, err := serdeOf[K](top)
		if err == nil {
			err = serde.CheckKey(key)
		}
		if n < 1 || n > maxAsync {
			err = errors.Join(err, fmt.Errorf("%d calls at once: it must be 1 to %d", n, maxAsync))
		}
		return err
	}
	out := &outlet[K, U]{node: node}
	attach(s.at, node, func(t *flow.Task) (flow.Push[K, V], error) {
		next, err := out.build(t)
		if err != nil {
			return nil, err
		}
		key, err := serdeOf[K](top)
		naming := t.Naming(node.ID)
		return operator.MapAsync[K, V, U]{
			Node: int32(node.ID), Policy: node.Policy, Key: key, Calls: n, Next: next,
			Call: func(c *flow.Context, k K, v V) (U, error) { return call(named(t.Life, c, naming), c, k, v) },
		}.Open(t), err
	})
	return handle[K, U]{top: top, at: out}
}

// maxAsync bounds the calls of a task that run at once.
const maxAsync = 10_000
