package operator

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

const (
	callBudget    = 8 << 20
	concurrency   = 32
	largeCallSize = 1 << 20
)

// An asyncTask has a MapAsync whose calls run only while it waits, like those of a slow service.
type asyncTask struct {
	*fixture
	exec    countingExecutor
	push    flow.Push[string, string]
	emitted []string // keys
	pushed  []string
}

func newAsyncTask(t *testing.T, budget *flow.CallBudget, resultBytes int) *asyncTask {
	a := &asyncTask{fixture: newFixture(t)}
	a.task.Async, a.task.CallBudget = func() flow.Executor { return &a.exec }, budget
	a.push = MapAsync[string, string, string]{
		Node: node, Policy: &flow.Policy{}, Key: serde.String, Calls: concurrency,
		Call: func(_ *flow.Context, k, _ string) (string, error) { return k + strings.Repeat(".", resultBytes), nil },
		Next: func(_ *flow.Context, k, result string) {
			require.Equal(t, k, strings.TrimRight(result, "."))
			a.emitted = append(a.emitted, k)
		},
	}.Open(a.task)
	return a
}

func (a *asyncTask) send(count, valueBytes, sourceBytes int) {
	value, source := strings.Repeat(".", valueBytes), make([]byte, sourceBytes)
	for range count {
		key := fmt.Sprint(len(a.pushed))
		a.ctx.Source, a.pushed = &kgo.Record{Offset: int64(len(a.pushed)), Value: source}, append(a.pushed, key)
		a.push(&a.ctx, key, value)
	}
}

func (a *asyncTask) flush() {
	require.NoError(a.t, a.task.Stateful()[0].Flush(&a.ctx, 0, 0))
	require.Equal(a.t, a.pushed, a.emitted)
}

func TestMapAsyncIsLimitedByBytes(t *testing.T) {
	for name, c := range map[string]struct{ value, source, result, calls int }{
		"small records":         {100, 100, 100, concurrency},
		"just below the budget": {callBudget / concurrency * 9 / 10, 0, 0, concurrency},
		"large values":          {largeCallSize, 0, 0, 7},
		"large sources":         {0, largeCallSize, 0, 7},
		"large results":         {0, 0, largeCallSize, 7},
		"beyond the budget":     {callBudget, 0, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			budget := &flow.CallBudget{Limit: callBudget}
			a := newAsyncTask(t, budget, c.result)
			a.send(1, c.value, c.source) // shows the size of the results
			a.flush()
			a.send(5*concurrency, c.value, c.source)
			a.flush()
			require.Equal(t, c.calls, a.exec.peak)
			require.Equal(t, name != "small records", budget.NeedsCommit)
			require.LessOrEqual(t, budget.Peak, int64(callBudget+(c.value+c.source+c.result)*9/8))
			require.Zero(t, budget.Used)
		})
	}
}

func TestMapAsyncStartsNoMoreCallsOnceItHasLargeResults(t *testing.T) {
	budget := &flow.CallBudget{Limit: callBudget}
	a := newAsyncTask(t, budget, largeCallSize)
	a.send(5*concurrency, 0, 0)
	a.flush()
	require.LessOrEqual(t, budget.Peak, int64(callBudget+2*largeCallSize))
	require.Zero(t, budget.Used)
}

func TestTasksShareTheCallBudget(t *testing.T) {
	budget := &flow.CallBudget{Limit: callBudget}
	first, second := newAsyncTask(t, budget, 0), newAsyncTask(t, budget, 0)
	first.send(concurrency, largeCallSize, 0)
	second.send(concurrency, largeCallSize, 0)
	require.Equal(t, 1, second.exec.peak)
	require.Equal(t, second.pushed, second.emitted, "a task without memory keeps no record")

	require.NoError(t, first.task.Close())
	require.Zero(t, budget.Used)
}

func TestMapAsyncKeepsOneCopyOfEachSource(t *testing.T) {
	r, response := newFixture(t), []byte(strings.Repeat("r", largeCallSize))
	var sources []*kgo.Record
	push := MapAsync[string, int64, int64]{
		Node: node, Policy: &flow.Policy{}, Key: serde.String, Calls: concurrency,
		Call: func(*flow.Context, string, int64) (int64, error) { return 0, nil },
		Next: func(c *flow.Context, _ string, _ int64) {
			sources = append(sources, c.Source)
			require.Equal(t, "rrr", string(c.Source.Key)+string(c.RawKey)+string(c.Headers[0].Value))
		},
	}.Open(r.task)
	r.ctx.RawKey, r.ctx.Headers = response[:1], []kgo.RecordHeader{{Value: response[:1]}}
	whole, omitted := &kgo.Record{Key: response[:1], Value: response}, &kgo.Record{Key: response[:1]}
	for _, r.ctx.Source = range []*kgo.Record{whole, whole, omitted} {
		push(&r.ctx, "r", 0)
	}
	require.InEpsilon(t, largeCallSize, r.task.CallBudget.Used, 0.01)
	clear(response)
	require.NoError(t, r.task.Stateful()[0].Flush(&r.ctx, 0, 0))
	require.Same(t, sources[0], sources[1])
	require.Nil(t, sources[2].Value)
}

// unlimitedTopics has every topic.
type unlimitedTopics struct{ flow.Output }

func (unlimitedTopics) Topic(name string) (*flow.Topic, error) { return &flow.Topic{Name: name}, nil }

func TestMapDurableIsLimitedByBytes(t *testing.T) {
	for _, c := range []struct{ value, result, calls int }{
		{100, 100, concurrency}, {largeCallSize, 0, 4}, {0, largeCallSize, 7}, {callBudget, 0, 1},
	} {
		r, budget := newFixture(t), &flow.CallBudget{Limit: callBudget}
		var launched []func()
		r.task.Out, r.task.CallBudget = unlimitedTopics{r}, budget
		r.task.Launch = func(call func()) { launched = append(launched, call) }
		r.task.IdempotencyScheme = func(int) *flow.IdempotencyScheme { return &flow.IdempotencyScheme{Unavailable: "none"} }
		results := map[string]int{}
		push, err := MapDurable[string, string, string]{
			Node: node, Policy: &flow.Policy{}, Key: serde.String, Value: serde.String, Calls: concurrency,
			Descriptor: store.Descriptor{Name: "calls"},
			Call: func(context.Context, *flow.Context, string, string, string) (string, error) {
				return strings.Repeat(".", c.result), nil
			},
			Next: func(_ *flow.Context, k, _ string) { results[k]++ },
		}.Open(r.task)
		require.NoError(t, err)
		op, commits, peak := r.task.Stateful()[0].(*durable), int64(0), 0
		commit := func() {
			commits++
			require.NoError(t, op.Flush(&r.ctx, commits, 0))
			op.Committed(commits, store.Position{})
		}
		finish := func(keys ...int) {
			for _, key := range keys {
				push(&r.ctx, fmt.Sprint(key), strings.Repeat(".", c.value))
			}
			for commit(); op.Pending() > 0; commit() {
				require.True(t, op.Ready())
				_, err := op.Step(&r.ctx, concurrency)
				require.NoError(t, err)
				peak = max(peak, len(launched))
				for ; len(launched) > 0; launched = launched[1:] {
					launched[0]()
				}
			}
		}
		finish(-1) // shows the size of the results
		keys := make([]int, min(2*c.calls, concurrency+1))
		for i := range keys {
			keys[i] = i
		}
		finish(keys...)
		require.Equal(t, c.calls, peak)
		require.Len(t, results, len(keys)+1)
		require.Zero(t, budget.Used)
	}
}
