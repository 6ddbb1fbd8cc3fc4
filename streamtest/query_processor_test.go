package streamtest_test

import (
	"iter"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// allStateKinds is a processor that stores each record in every kind of state variable.
type allStateKinds struct {
	last, recent     *state.Value[int64]
	all              *state.List[int64]
	counts           *state.Map[int64, int64] // keyed by record value, which may be negative
	times            *state.Series[int64]
	everyone, shared *state.Map[string, int64]
}

const recentFor = 7 // ms

func (h *allStateKinds) Process(_ *stream.Context[int64], r stream.Record[string, int64]) error {
	h.last.Set(r.Value)
	h.recent.Set(r.Value)
	h.all.Append(r.Value)
	n, _ := h.counts.Get(r.Value)
	h.counts.Put(r.Value, n+1)
	h.times.Put(r.Time, r.Value)
	h.everyone.Put(r.Key, r.Value)
	h.shared.Put(r.Key, r.Value)
	return nil
}

// expectedState is the expected processor state of one key.
type expectedState struct {
	all    []int64
	counts map[int64]int64
	times  map[time.Time]int64
	latest int64
}

func TestProcessorStateQueries(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		top := stream.New("app")
		shared := top.SharedMap[string, int64]("shared")
		top.Stream(in).Process("hoard", func(op *stream.Operator) *allStateKinds {
			return &allStateKinds{
				last: op.Value[int64]("last"), recent: op.Value[int64]("recent", state.TTL(millis(recentFor))), all: op.List[int64]("all"),
				counts: op.Map[int64, int64]("counts"), times: op.Series[int64]("times", time.Hour),
				everyone: op.TaskMap[string, int64]("everyone"), shared: op.Shared(shared),
			}
		}).To(out)
		d := streamtest.New(t, top, vary)
		rng, expected, now := rand.New(rand.NewPCG(3, 3)), map[string]*expectedState{}, int64(100)
		for i := range 60 {
			key, n := string(rune('a'+rng.IntN(5))), rng.Int64N(9)-4
			now += rng.Int64N(4)
			d.Send(in, key, n, at(now))
			h := expected[key]
			if h == nil {
				h = &expectedState{counts: map[int64]int64{}, times: map[time.Time]int64{}}
				expected[key] = h
			}
			h.all, h.latest, h.times[at(now)] = append(h.all, n), now, n
			h.counts[n]++
			if i%15 == 14 {
				checkProcessorQueries(t, d.App(), shared, expected, now)
			}
		}
		checkInvalidQueries(t, d.App())
	})
}

func checkProcessorQueries(
	t *testing.T, app *stream.App, shared stream.SharedMap[string, int64], expected map[string]*expectedState, now int64,
) {
	t.Helper()
	ctx, last := t.Context(), map[string]int64{}
	for key, h := range expected {
		last[key] = h.all[len(h.all)-1]
		n, ok, err := app.KeptValue[string, int64]("hoard", "last").Get(ctx, key)
		require.NoError(t, err)
		require.True(t, ok)
		require.Equal(t, last[key], n)
		_, ok, err = app.KeptValue[string, int64]("hoard", "recent").Get(ctx, key)
		require.NoError(t, err)
		require.Equal(t, h.latest+recentFor > now, ok, "%s was last written at %d; now is %d", key, h.latest, now)

		var all []int64
		for n, err := range app.KeptList[string, int64]("hoard", "all").All(ctx, key) {
			require.NoError(t, err)
			all = append(all, n)
		}
		require.Equal(t, h.all, all)

		counts := app.KeptMap[string, int64, int64]("hoard", "counts")
		keys, entries := entriesOf(t, counts.All(ctx, key))
		require.Equal(t, h.counts, entries)
		require.IsIncreasing(t, append([]int64{-100}, keys...))
		for _, from := range []int64{-3, 0, 2} {
			_, entries = entriesOf(t, counts.Range(ctx, key, from, from+2))
			want := maps.Clone(h.counts)
			maps.DeleteFunc(want, func(k, _ int64) bool { return k < from || k >= from+2 })
			require.Equal(t, want, entries, "from %d", from)
		}
		_, entries = entriesOf(t, counts.Range(ctx, key, -2, 2))
		require.Equal(t, h.counts[-2]+h.counts[-1]+h.counts[0]+h.counts[1], entries[-2]+entries[-1]+entries[0]+entries[1])
		_, entries = entriesOf(t, counts.Range(ctx, key, 2, -2))
		require.Empty(t, entries)
		n, ok, err = counts.Get(ctx, key, -4)
		require.NoError(t, err)
		require.Equal(t, h.counts[-4] > 0, ok)
		require.Equal(t, h.counts[-4], n)

		_, times := entriesOf(t, app.KeptSeries[string, int64]("hoard", "times").All(ctx, key))
		require.Equal(t, h.times, times)
	}
	for _, m := range []stream.TaskMap[string, int64]{app.TaskMap[string, int64]("hoard", "everyone"), app.Shared(shared)} {
		_, all := entriesOf(t, m.All(ctx))
		require.Equal(t, last, all)
		_, one := entriesOf(t, m.Fetch(ctx, "a"))
		require.Equal(t, last["a"], one["a"])
		require.LessOrEqual(t, len(one), 1)
	}
}

func entriesOf[K comparable, V any](t *testing.T, rows iter.Seq2[stream.Record[K, V], error]) (keys []K, entries map[K]V) {
	t.Helper()
	entries = map[K]V{}
	for r, err := range rows {
		require.NoError(t, err)
		keys, entries[r.Key] = append(keys, r.Key), r.Value
	}
	return keys, entries
}

// checkInvalidQueries checks the errors for unknown names and wrong types.
func checkInvalidQueries(t *testing.T, app *stream.App) {
	t.Helper()
	ctx := t.Context()
	_, _, err := app.KeptValue[string, string]("hoard", "last").Get(ctx, "a")
	require.ErrorContains(t, err, "declares last as a value of int64, but the query expects a value of string")
	_, _, err = app.KeptValue[int64, int64]("hoard", "last").Get(ctx, 1)
	require.ErrorContains(t, err, "has keys encoded as string, but the query uses int64")
	_, _, err = app.KeptValue[string, int64]("hoard", "lost").Get(ctx, "a")
	require.ErrorContains(t, err, "has no state variable lost")
	_, _, err = app.KeptValue[string, int64]("horde", "last").Get(ctx, "a")
	require.ErrorContains(t, err, "has no stateful processor horde")
	for _, err := range app.TaskMap[string, int64]("hoard", "counts").All(ctx) {
		require.ErrorContains(t, err, "declares counts as a map of int64:int64, but the query expects a task-map of string:int64")
	}
}
