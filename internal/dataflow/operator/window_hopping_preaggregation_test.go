package operator

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// BenchmarkHopping compares per-window and sliced counting at several overlap factors, including flushes and window
// closing.
func BenchmarkHopping(b *testing.B) {
	kinds := map[string]func(*flow.Env, Spec[[]byte, []byte, int64], windowdef.Fixed) (flow.Push[[]byte, []byte], error){
		"whole": Windowed[[]byte, []byte, int64], "slices": Sliced[[]byte, []byte, int64],
	}
	for _, overlap := range []string{"6", "60"} {
		for name, open := range kinds {
			b.Run("overlap="+overlap+"/"+name, func(b *testing.B) {
				c := newBenchTask(b)
				advance := map[string]time.Duration{"6": 10 * time.Second, "60": time.Second}[overlap]
				push, err := open(c.task, Spec[[]byte, []byte, int64]{
					Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "counts"}, Key: serde.Bytes, Value: serde.Int64,
					Fold: Fold[[]byte, int64]{
						Add:   func(n int64, _ []byte, _ int64, _ bool) int64 { return n + 1 },
						Merge: func(a, b int64) int64 { return a + b },
						Zero:  func() int64 { return 0 },
					},
					Final: func(*flow.Context, []byte, int64) {},
				}, windowdef.Hopping(time.Minute, advance).Grace(5*time.Second))
				require.NoError(b, err)
				benchCounts(b, c, push, 1_000)
			})
		}
	}
}

func TestSliceable(t *testing.T) {
	require.True(t, store.Sliceable(windowdef.Hopping(time.Minute, time.Second)))
	require.False(t, store.Sliceable(windowdef.Tumbling(time.Minute)), "nothing overlaps")
	require.False(t, store.Sliceable(windowdef.Hopping(10*time.Second, 4*time.Second)), "slices would differ in length")
	require.False(t, store.Sliceable(windowdef.Hopping(20*time.Millisecond, 4*time.Millisecond)),
		"the overlap factor exceeds the advance in ms")
	require.False(t, store.Sliceable(windowdef.Calendar(windowdef.Day, time.UTC)))
}

// Records with a null key or value are dropped, and the first valid record counts in all of its windows.
func TestSlicedRecordsWithoutKeyOrValue(t *testing.T) {
	spec := sums("slices")
	spec.Fold.Zero = func() int64 { return 0 }
	w := windowdef.Hopping(10*time.Millisecond, 5*time.Millisecond)
	require.True(t, store.Sliceable(w))
	a := newAggregation(t, spec, func(t *flow.Env, s Spec[string, int64, int64]) (flow.Push[string, int64], error) {
		s.Updates = nil
		return Sliced(t, s, w)
	})
	a.ctx.NullKey = true
	a.pushAt(3, "", 1)
	require.EqualValues(t, 1, a.drops(flow.NullKey))
	a.ctx.NullKey, a.ctx.Deleted = false, true
	a.pushAt(3, "k", 1)
	require.EqualValues(t, 1, a.drops(flow.NullValue))
	require.Zero(t, a.op.Dirty())
	require.Empty(t, a.fire(100))
	a.ctx.Deleted = false
	a.pushAt(103, "k", 1)
	a.pushAt(106, "k", 2)
	a.ctx.Carried = 120
	require.Equal(t, []output[int64]{
		{key: "k", value: 1, time: 104, carried: 104, window: window.Millis(95, 105)},
		{key: "k", value: 3, time: 109, carried: 109, window: window.Millis(100, 110)},
		{key: "k", value: 2, time: 114, carried: 114, window: window.Millis(105, 115)},
	}, a.fire(120))
}
