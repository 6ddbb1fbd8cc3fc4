package streamtest_test

import (
	"iter"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// values returns the values that an iterator yields.
func values[K, V any](t *testing.T, rows iter.Seq2[stream.Record[K, V], error]) (list []V) {
	t.Helper()
	for r, err := range rows {
		require.NoError(t, err)
		list = append(list, r.Value)
	}
	return list
}

// Driver.App supports the same queries as a running app, in all variants.
func TestInteractiveQueries(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		words := stream.NewTopic("words", serde.String, serde.String)
		top := stream.New("app")
		top.Use(serde.Windowed(serde.String))
		grouped := top.Stream(words, noDisorder).GroupByKey()
		counts := grouped.Count("counts").Queried()
		long := counts.Filter(func(n int64) bool { return n > 1 })
		long.Updates().To(stream.NewTopic("long", serde.String, serde.Int64))
		perTen := grouped.Windowed(window.Hopping(10*time.Millisecond, 5*time.Millisecond)).Count("per-ten").Queried()
		finals := perTen.Final().SelectKeyRecord(stream.WindowKey).Repartition("by-window").ToTable("finals", state.TTL(time.Hour))
		sliced := grouped.Windowed(window.Hopping(10*time.Millisecond, 5*time.Millisecond)).Count("sliced")
		sliced.Final().SelectKeyRecord(stream.WindowKey).To(stream.NewTopic("out", serde.Windowed(serde.String), serde.Int64))
		sessions := grouped.Sessions(window.Gap(3 * time.Millisecond)).Count("sessions").Queried()

		d := streamtest.New(t, top, vary)
		for i, key := range []string{"a", "b", "a", "", "a"} {
			d.Send(words, key, "x", at(int64(20+i)))
		}
		ctx, app := t.Context(), d.App()
		n, ok, err := app.Store(counts).Get(ctx, "a")
		require.NoError(t, err)
		require.True(t, ok)
		require.Equal(t, int64(3), n)
		require.ElementsMatch(t, []int64{1, 1, 3}, values(t, app.Store(counts).All(ctx)))
		require.Equal(t, []int64{1}, values(t, app.Store(counts).Range(ctx, "b", "c")))
		require.Equal(t, []int64{3, 3}, values(t, app.Windows(perTen).Fetch(ctx, "a", time.Time{}, time.Time{})))
		require.Equal(t, []int64{3}, values(t, app.Windows(perTen).Fetch(ctx, "a", at(20), at(25))))
		require.Equal(t, []int64{3}, values(t, app.Windows(sessions).Fetch(ctx, "a", at(22), at(23))))

		d.Advance(at(30))
		require.Empty(t, values(t, app.Windows(perTen).Fetch(ctx, "a", time.Time{}, time.Time{})), "closed")
		n, _, err = app.Store(finals).Get(ctx, window.Key[string]{Key: "a", Span: window.Millis(20, 30)})
		require.NoError(t, err)
		require.Equal(t, int64(3), n)

		_, _, err = app.Store(long).Get(ctx, "a")
		require.ErrorContains(t, err, "is computed from counts")
		_, _, err = app.Windows(sliced).Get(ctx, "a", at(20))
		require.ErrorContains(t, err, "call Queried")
		other := stream.New("other").Stream(words).GroupByKey().Count("counts")
		_, _, err = app.Store(other).Get(ctx, "a")
		require.ErrorContains(t, err, "does not belong to the topology")
	})
}

func TestByWindowTableServesKeptRows(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		words := stream.NewTopic("words", serde.String, serde.String)
		top := stream.New("app")
		grouped := top.Stream(words, noDisorder).GroupByKey()
		perTen := grouped.Windowed(window.Tumbling(10 * time.Millisecond)).Count("per-ten")
		sessions := grouped.Sessions(window.Gap(3 * time.Millisecond)).Count("sessions")
		open := stream.ByWindow(perTen).Queried()
		kept := stream.ByWindow(perTen, stream.KeepRows("kept", 50*time.Millisecond)).Queried()
		keptSessions := stream.ByWindow(sessions, stream.KeepRows("kept-sessions", 50*time.Millisecond)).Queried()

		d := streamtest.New(t, top, vary)
		for _, ms := range []int64{20, 21, 40} {
			d.Send(words, "a", "x", at(ms))
		}
		d.Advance(at(41))
		type table = stream.Table[window.Key[string], int64]
		key := func(start, end int64) window.Key[string] {
			return window.Key[string]{Key: "a", Span: window.Millis(start, end)}
		}
		all := func(table table) map[window.Key[string]]int64 {
			rows := map[window.Key[string]]int64{}
			for r, err := range d.App().Store(table).All(t.Context()) {
				require.NoError(t, err)
				n, ok, err := d.App().Store(table).Get(t.Context(), r.Key)
				require.NoError(t, err)
				require.True(t, ok)
				require.Equal(t, r.Value, n)
				rows[r.Key] = r.Value
			}
			return rows
		}
		require.Equal(t, map[window.Key[string]]int64{key(40, 50): 1}, all(open))
		require.Equal(t, map[window.Key[string]]int64{key(20, 30): 2, key(40, 50): 1}, all(kept))
		require.Equal(t, map[window.Key[string]]int64{key(20, 22): 2, key(40, 41): 1}, all(keptSessions))
		for _, table := range []table{kept, keptSessions} {
			_, ok, err := d.App().Store(table).Get(t.Context(), key(20, 21))
			require.NoError(t, err)
			require.False(t, ok, "no window has these bounds")
		}
		var rangeErr error
		for _, rangeErr = range d.App().Store(kept).Range(t.Context(), key(0, 10), key(40, 50)) {
		}
		require.ErrorContains(t, rangeErr, "use Get or All")

		d.Advance(at(85))
		require.Equal(t, map[window.Key[string]]int64{key(40, 50): 1}, all(kept), "the retention of the first window has ended")
	})
}
