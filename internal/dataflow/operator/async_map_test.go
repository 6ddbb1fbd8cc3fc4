package operator

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
)

// countingExecutor tracks the number of calls in flight.
type countingExecutor struct {
	flow.Inline
	running, peak int
}

func (e *countingExecutor) Go(f func()) {
	e.running++
	e.peak = max(e.peak, e.running)
	e.Inline.Go(func() {
		f()
		e.running--
	})
}

func TestMapAsyncConcurrencyLimit(t *testing.T) {
	for _, calls := range []int{1, 3} {
		r := newFixture(t)
		var exec countingExecutor
		var list []output[int64]
		r.task.Async, r.task.Life = func() flow.Executor { return &exec }, t.Context()
		push := MapAsync[string, int64, int64]{
			Node: node, Policy: &flow.Policy{}, Key: serde.String, Calls: calls, Next: collect(&list),
			Call: func(_ *flow.Context, _ string, n int64) (int64, error) { return -n, nil },
		}.Open(r.task)
		for n := range int64(20) {
			push(&r.ctx, fmt.Sprint(n%5), n)
		}
		require.NoError(t, r.task.Stateful()[0].Flush(&r.ctx, 0, 0))
		require.Equal(t, calls, exec.peak)
		require.Len(t, list, 20)
		for n, g := range list {
			require.EqualValues(t, -n, g.value)
		}
	}
}

// When the task stops, a pending retry is left to the task's next owner.
func TestMapAsyncStopsRetryingOnShutdown(t *testing.T) {
	r := newFixture(t)
	var list []output[int64]
	called := 0
	r.task.Async, r.task.Life = func() flow.Executor { return new(flow.Inline) }, t.Context()
	r.task.Sleep = func(int64) error { return context.Canceled }
	push := MapAsync[string, int64, int64]{
		Node: node, Policy: &flow.Policy{Action: flow.Skip, Retry: 3}, Key: serde.String, Calls: 1, Next: collect(&list),
		Call: func(*flow.Context, string, int64) (int64, error) {
			called++
			return 0, errors.New("not now")
		},
	}.Open(r.task)
	push(&r.ctx, "k", 1)
	_ = r.task.Stateful()[0].Flush(&r.ctx, 0, 0)
	require.Equal(t, 1, called)
	require.ErrorIs(t, r.ctx.Err, context.Canceled)
	require.Empty(t, list)
	require.Zero(t, r.drops(flow.Failed))
}
