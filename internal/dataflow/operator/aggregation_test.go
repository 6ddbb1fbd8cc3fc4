package operator

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// A builder makes an operator for a task.
type builder func(*flow.Env, Spec[string, int64, int64]) (flow.Push[string, int64], error)

// An aggregation is a fixture for a summing operator.
type aggregation struct {
	*fixture
	push    flow.Push[string, int64]
	op      flow.Stateful
	commits int64
	updates []output[int64]
	finals  []output[int64]
	late    []output[int64]
}

func newAggregation(t *testing.T, spec Spec[string, int64, int64], build builder) *aggregation {
	a := &aggregation{fixture: newFixture(t)}
	spec.Updates, spec.Final, spec.Late = collect(&a.updates), collect(&a.finals), collect(&a.late)
	var err error
	a.push, err = build(a.task, spec)
	require.NoError(t, err)
	a.op = a.task.Stateful()[0]
	require.EqualValues(t, node, a.op.Node())
	return a
}

func tumbling10(t *flow.Env, s Spec[string, int64, int64]) (flow.Push[string, int64], error) {
	return Windowed(t, s, windowdef.Tumbling(10*time.Millisecond).Grace(5*time.Millisecond))
}

func gap5(t *flow.Env, s Spec[string, int64, int64]) (flow.Push[string, int64], error) {
	return Session(t, s, windowdef.Gap(5*time.Millisecond).Grace(3*time.Millisecond))
}

// pushAt pushes a record with event time ms.
func (a *aggregation) pushAt(ms int64, key string, v int64) {
	a.ctx.Time = ms
	a.push(&a.ctx, key, v)
}

// commit flushes and returns the updates.
func (a *aggregation) commit(watermark int64) []output[int64] {
	a.updates = nil
	a.commits++
	require.NoError(a.t, a.op.Flush(&a.ctx, a.commits, watermark))
	a.op.Committed(a.commits, store.Position{Offset: a.commits})
	return a.updates
}

// rows returns the store's contents.
func (a *aggregation) rows() (list []output[int64]) {
	require.NoError(a.t, a.op.Each(func(k any, w window.Span, v any) bool {
		list = append(list, output[int64]{key: k.(string), window: w, value: v.(int64)})
		return true
	}))
	return list
}

// kinds lists the stateful operators under test. row is the expected state after one record with key "k", value 1 and
// time 3.
var kinds = map[string]struct {
	build builder
	row   output[int64]
}{
	"key-value": {Aggregate[string, int64, int64], output[int64]{key: "k", value: 1}},
	"table":     {Table[string, int64], output[int64]{key: "k", value: 1}},
	"window":    {tumbling10, output[int64]{key: "k", value: 1, window: window.Millis(0, 10)}},
	"session":   {gap5, output[int64]{key: "k", value: 1, window: window.Millis(3, 4)}},
}

// An update carries the task's watermark, capped at its own event time so that it is not late downstream.
func TestUpdates(t *testing.T) {
	for name, k := range kinds {
		t.Run(name, func(t *testing.T) {
			for watermark, carried := range map[int64]int64{1: 1, 3: 3, 4: 3} {
				a := newAggregation(t, sums(name), k.build)
				a.ctx.Headers = header("a", "1")
				a.pushAt(3, "k", 1)
				require.Equal(t, []output[int64]{k.row}, a.rows())
				require.Equal(t, 1, a.op.Dirty())
				a.ctx.Headers[0].Value[0] = '2' // until the flush, the row aliases the fetch buffer
				want := k.row
				want.time, want.carried, want.headers = 3, carried, "a:2"
				require.Equal(t, []output[int64]{want}, a.commit(watermark))
				require.Len(t, a.log, 1)
				a.ctx.Headers[0].Value[0] = '3' // after the flush, the buffer may be reused
				_, err := a.op.WriteBehind(math.MaxInt64, math.MaxInt)
				require.NoError(t, err)
				require.NoError(t, a.part.Rows(func(_, row []byte) error {
					require.Contains(t, string(row), "a\x022", "header key, value length and value")
					return nil
				}))
				a.ctx.Headers = nil
				a.pushAt(3, "other", 1)
				require.Len(t, a.commit(1), 1)
				require.Equal(t, 0, a.op.Dirty())
				a.ctx.Headers = header("b", "1")
			}
		})
	}
}

func TestFailedFoldsChangeNothing(t *testing.T) {
	for name, k := range kinds {
		if name == "table" {
			continue // tables call no user function
		}
		t.Run(name, func(t *testing.T) {
			a := newAggregation(t, sums(name), k.build)
			bytes := a.op.Bytes()
			a.pushAt(3, "k", 13)
			require.EqualValues(t, 1, a.drops(flow.Failed))
			require.Empty(t, a.rows())
			require.Equal(t, bytes, a.op.Bytes())
			require.Empty(t, a.commit(0))
			require.Empty(t, a.lowered, "there is nothing to close")
			a.pushAt(3, "k", 1)
			a.commit(0)
			a.ctx.Headers = header("a", "1")
			a.pushAt(4, "k", 13)
			require.EqualValues(t, 1, a.drops(flow.Failed))
			require.Equal(t, []output[int64]{k.row}, a.rows())
			require.Equal(t, 0, a.op.Dirty())
			require.Empty(t, a.commit(0))
		})
	}
}

func TestRecordsWithoutKeyOrValue(t *testing.T) {
	for name, k := range kinds {
		t.Run(name, func(t *testing.T) {
			a := newAggregation(t, sums(name), k.build)
			a.ctx.NullKey = true
			a.pushAt(3, "", 1)
			require.EqualValues(t, 1, a.drops(flow.NullKey))
			a.ctx.NullKey, a.ctx.Deleted = false, true
			a.pushAt(3, "k", 0)
			require.Equal(t, name != "table", a.drops(flow.NullValue) == 1)
			require.Empty(t, a.rows())
			require.Empty(t, a.late)
			require.Empty(t, a.commit(0))
			require.Empty(t, a.log)
			require.Empty(t, a.failure())
		})
	}
}

// A downstream failure aborts Flush and Fire.
//
//weir:race
func TestFailuresDownstream(t *testing.T) {
	fails := func(c *flow.Context, _ string, _ int64) { c.Fail(errors.New("no")) }
	for name, k := range kinds {
		start := func(updates, final flow.Push[string, int64]) (*fixture, flow.Stateful) {
			r := newFixture(t)
			spec := sums(name)
			spec.Updates, spec.Final = updates, final
			push, err := k.build(r.task, spec)
			require.NoError(t, err)
			r.ctx.Time = 3
			push(&r.ctx, "k", 1)
			return r, r.task.Stateful()[0]
		}
		t.Run(name, func(t *testing.T) {
			r, op := start(fails, nil)
			require.EqualError(t, op.Flush(&r.ctx, 1, 0), "no")
			if name != "window" && name != "session" {
				return
			}
			for _, s := range [][2]flow.Push[string, int64]{{fails, nil}, {nil, fails}, {fails, func(*flow.Context, string, int64) {
				t.Error("a result after a failure")
			}}} {
				r, op = start(s[0], s[1])
				_, err := op.Fire(&r.ctx, 100, 100)
				require.EqualError(t, err, "no")
			}
		})
	}
}

// Extending a session emits a tombstone and then an update. A failure in the first suppresses the second.
//
//weir:race
func TestFailureBetweenUpdates(t *testing.T) {
	r := newFixture(t)
	spec := sums("session")
	calls := 0
	spec.Updates = func(c *flow.Context, _ string, _ int64) {
		if calls++; calls == 2 {
			require.True(t, c.Deleted)
			c.Fail(errors.New("no"))
		}
	}
	push, err := gap5(r.task, spec)
	require.NoError(t, err)
	op := r.task.Stateful()[0]
	push(&r.ctx, "k", 1)
	require.NoError(t, op.Flush(&r.ctx, 1, 0))
	r.ctx.Time = 1
	push(&r.ctx, "k", 1)
	require.EqualError(t, op.Flush(&r.ctx, 2, 0), "no")
	require.Equal(t, 2, calls)
}

func TestStoreFiresWithoutConsumers(t *testing.T) {
	for name, k := range kinds {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t)
			push, err := k.build(r.task, sums(name))
			require.NoError(t, err)
			op := r.task.Stateful()[0]
			r.ctx.Time = 3
			push(&r.ctx, "k", 1)
			require.NoError(t, op.Flush(&r.ctx, 1, 0))
			require.Len(t, r.log, 1)
			more, err := op.Fire(&r.ctx, 100, 100)
			require.NoError(t, err)
			require.False(t, more)
			r.ctx.Carried = 100
			push(&r.ctx, "k", 1)
			require.Empty(t, r.failure())
		})
	}
}

// Key-value stores have no windows, and their changelogs rely on compaction alone.
func TestKeyValueStoresNeverFire(t *testing.T) {
	for _, name := range []string{"key-value", "table"} {
		a := newAggregation(t, sums(name), kinds[name].build)
		a.pushAt(3, "k", 1)
		require.EqualValues(t, math.MaxInt64, a.op.Deadline())
		require.Equal(t, store.Progress{Closed: math.MinInt64}, a.op.Progress())
		require.EqualValues(t, math.MinInt64, a.op.Resume())
		from, cut := a.op.NeededFrom(100)
		require.False(t, cut)
		require.Zero(t, from)
		more, err := a.op.Fire(&a.ctx, math.MaxInt64, 1)
		require.NoError(t, err)
		require.False(t, more)
		require.Len(t, a.rows(), 1)
	}
}

func TestTable(t *testing.T) {
	a := newAggregation(t, sums("table"), kinds["table"].build)
	a.pushAt(3, "k", 1)
	a.pushAt(2, "k", 5)
	require.Equal(t, []output[int64]{{key: "k", value: 5, time: 2, carried: 2}}, a.commit(100))
	a.ctx.Deleted, a.ctx.Headers = true, header("a", "1")
	a.pushAt(1, "k", 0)
	require.Empty(t, a.rows())
	require.Equal(t, []output[int64]{{key: "k", deleted: true, time: 1, carried: 1, headers: "a:1"}}, a.commit(100))
	require.Equal(t, []string{"k", "k deleted"}, a.log)
	a.pushAt(4, "k", 0)
	require.Empty(t, a.commit(100), "deleting an absent row emits nothing")
}
