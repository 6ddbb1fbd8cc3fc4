package operator

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// BenchmarkWindows counts per key in one-minute windows of each kind, including flushes and window closing. At 10
// records per ms and 1,000 keys, a sliding window holds 600 records, and nearly every record produces two results.
func BenchmarkWindows(b *testing.B) {
	kinds := map[string]func(*flow.Env, Spec[[]byte, []byte, int64]) (flow.Push[[]byte, []byte], error){
		"tumbling": func(t *flow.Env, s Spec[[]byte, []byte, int64]) (flow.Push[[]byte, []byte], error) {
			return Windowed(t, s, windowdef.Tumbling(time.Minute).Grace(5*time.Second))
		},
		"sliding": func(t *flow.Env, s Spec[[]byte, []byte, int64]) (flow.Push[[]byte, []byte], error) {
			return Sliding(t, s, windowdef.Sliding(time.Minute).Grace(5*time.Second))
		},
		"hopping": func(t *flow.Env, s Spec[[]byte, []byte, int64]) (flow.Push[[]byte, []byte], error) {
			return Sliced(t, s, windowdef.Hopping(time.Minute, 10*time.Second).Grace(5*time.Second))
		},
		"cumulative": func(t *flow.Env, s Spec[[]byte, []byte, int64]) (flow.Push[[]byte, []byte], error) {
			return Cumulative(t, s, windowdef.Cumulative(10*time.Second, windowdef.Tumbling(time.Minute)).Grace(5*time.Second))
		},
	}
	for _, keys := range []int{1_000, 250_000} {
		for _, name := range []string{"tumbling", "hopping", "cumulative", "sliding"} {
			b.Run(fmt.Sprintf("keys=%d/%s", keys, name), func(b *testing.B) {
				c := newBenchTask(b)
				push, err := kinds[name](c.task, Spec[[]byte, []byte, int64]{
					Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "counts"}, Key: serde.Bytes, Value: serde.Int64,
					Fold: Fold[[]byte, int64]{
						Add:   func(n int64, _ []byte, _ int64, _ bool) int64 { return n + 1 },
						Merge: func(a, b int64) int64 { return a + b },
						Zero:  func() int64 { return 0 },
					},
					Final: func(*flow.Context, []byte, int64) {},
				})
				require.NoError(b, err)
				benchCounts(b, c, push, keys)
			})
		}
	}
}

// sliding10 makes the operator for windows of 10 ms.
func sliding10(t *flow.Env, s Spec[string, int64, int64]) (flow.Push[string, int64], error) {
	return Sliding(t, s, windowdef.Sliding(10*time.Millisecond).Grace(3*time.Millisecond))
}

// slide removes the rows that precede w, as the store does, and appends new ones.
func slide[A any](g *store.Times[A], w window.Span, added ...*store.Row[A]) {
	n := firstRowAt(g.Rows, w.StartMs())
	g.Rows, g.Gone = append(g.Rows[n:], added...), g.Gone+n
}

// twoStacks preserves the merge order and needs an amortized constant number of merges.
func TestTwoStacksMatchesDirectSum(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	merges := 0
	for _, zero := range []func() string{nil, func() string { return "" }} {
		s := twoStacks[string]{zero: zero, weigh: func(*store.Times[string], int) {}, merge: func(a, b string) string {
			merges++
			return a + b
		}}
		s.read = func(r *store.Row[string]) (string, error) { return r.Value, nil }
		g, all, windows, rows := &store.Times[string]{}, 0, 0, 0
		merges = 0
		for range 5000 {
			for range rng.IntN(4) {
				g.Rows = append(g.Rows, &store.Row[string]{Value: fmt.Sprint(all, " "), Start: int64(all)})
				all++
			}
			w := window.Millis(int64(all-100), int64(all))
			slide(g, w)
			if len(g.Rows) == 0 {
				continue
			}
			want := ""
			for _, r := range g.Rows {
				want += r.Value
			}
			windows, rows = windows+1, rows+len(g.Rows)
			got, err := s.sum(g, g.Rows, w)
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
		require.Greater(t, rows, 50*windows)
		require.Less(t, merges, 4*all+3*windows)
	}
}

// Late rows change windows that are larger than markRows. Those near the end of the window cost few merges.
func TestTwoStacksWithLateRows(t *testing.T) {
	const size, steps = 20 * markRows, 100 * markRows
	type digest struct{ hash, scale uint64 } // a polynomial hash, which depends on the order of merges
	concat := func(a, b digest) digest { return digest{a.hash*b.scale + b.hash, a.scale * b.scale} }
	for _, lateness := range []int{50, size} {
		rng, merges, late := rand.New(rand.NewPCG(1, 2)), 0, 0
		s := twoStacks[digest]{
			weigh: func(*store.Times[digest], int) {}, read: func(r *store.Row[digest]) (digest, error) { return r.Value, nil },
			merge: func(a, b digest) digest { merges++; return concat(a, b) },
		}
		g := &store.Times[digest]{}
		newRow := func(ms int64) *store.Row[digest] {
			return &store.Row[digest]{Value: digest{rng.Uint64(), 31}, Start: ms}
		}
		for step := range steps {
			w := window.Millis(int64(step+1-size), int64(step+1))
			slide(g, w, newRow(int64(step)))
			isLate := rng.IntN(40) == 0
			if isLate {
				i := len(g.Rows) - 1 - rng.IntN(min(lateness, len(g.Rows)))
				g.Rows = slices.Replace(g.Rows, i, i+rng.IntN(2), newRow(g.Rows[i].Start))
				s.invalidate(g, g.Rows[i].Start)
				late++
			}
			got, err := s.sum(g, g.Rows, w)
			require.NoError(t, err)
			if isLate || step%50 == 0 {
				want := digest{0, 1}
				for _, r := range g.Rows {
					want = concat(want, r.Value)
				}
				require.Equal(t, want, got)
			}
		}
		if lateness < size {
			require.Less(t, merges, 8*steps+late*(lateness+markRows))
		}
	}
}

// The merge function is not associative, modifies its first argument, and fails for some groupings only. Each window must still have the
// same outcome with a cached queue as with a new one, and windows that fail must stay cheap.
func TestTwoStacksOutcomeDoesNotDependOnTheCachedQueue(t *testing.T) {
	const size, steps = 6 * markRows, 30 * markRows
	rng, merges := rand.New(rand.NewPCG(1, 2)), 0
	type part struct{ sum, grouping int }
	s := twoStacks[*part]{
		weigh: func(*store.Times[*part], int) {}, read: func(r *store.Row[*part]) (*part, error) { return r.Value, nil },
		zero: func() *part { return &part{} },
		merge: func(a, b *part) *part {
			merges++
			if a.sum, a.grouping = a.sum+b.sum, 3*a.grouping+b.grouping; a.sum > 150 {
				panic("overflow")
			}
			return a
		},
	}
	outcome := func(g *store.Times[*part], rows []*store.Row[*part], w window.Span) (total *part) {
		_, err := recovering(func() (err error) { total, err = s.sum(g, rows, w); return err })
		require.NoError(t, err)
		return total
	}
	g, failed, cachedMerges := &store.Times[*part]{}, 0, 0
	for step := range steps {
		row := &store.Row[*part]{Value: &part{grouping: rng.Int()}, Start: int64(step)}
		if step%300 == 0 {
			row.Value.sum = [...]int{100, 100, -100, -100, 0}[step/300%5]
		}
		w := window.Millis(int64(step+1-size), int64(step+1))
		slide(g, w, row)
		if late := g.Rows[rng.IntN(len(g.Rows))]; rng.IntN(100) == 0 {
			late.Value.grouping++
			s.invalidate(g, late.Start)
		}
		merges = 0
		got := outcome(g, g.Rows, w)
		if cachedMerges += merges; got == nil {
			failed++
		}
		if step%7 == 0 {
			require.Equal(t, outcome(nil, g.Rows, w), got, "step %d", step)
		}
	}
	require.InDelta(t, steps/2, failed, steps*0.4)
	require.Less(t, cachedMerges, 30*steps+failed*markRows)
}

// A failed aggregator call leaves no state and does not affect existing windows.
//
//weir:race
func TestSlidingFailures(t *testing.T) {
	for name, build := range map[string]builder{
		"merged": sliding10,
		"values": func(t *flow.Env, s Spec[string, int64, int64]) (flow.Push[string, int64], error) {
			return SlidingValues(t, s, serde.Int64, windowdef.Sliding(10*time.Millisecond).Grace(3*time.Millisecond))
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAggregation(t, sums(store.SlidingKind), build)
			bytes := a.op.Bytes()
			a.pushAt(3, "k", 13)
			require.EqualValues(t, 1, a.drops(flow.Failed))
			require.Empty(t, a.rows())
			require.Equal(t, bytes, a.op.Bytes())
			require.EqualValues(t, math.MaxInt64, a.op.Deadline())
			a.pushAt(3, "k", 1)
			a.pushAt(3, "k", 13)
			require.EqualValues(t, 1, a.drops(flow.Failed))
			require.Equal(t, []output[int64]{{key: "k", value: 1, window: window.Millis(-7, 4)}}, a.rows())
			require.Equal(t, []int64{7}, a.lowered)
			require.EqualValues(t, 7, a.op.Deadline())
		})
	}
}

// A record is excluded from the windows that its carried watermark has closed, even if they are still open in the task.
func TestLateForSlidingWindows(t *testing.T) {
	a := newAggregation(t, sums(store.SlidingKind), sliding10)
	a.pushAt(20, "k", 1)
	a.ctx.Carried = 21 // closes windows that end at or before 17 for the next record
	a.pushAt(15, "k", 2)
	require.EqualValues(t, 1, a.drops(flow.Late))
	a.pushAt(8, "k", 4)
	require.EqualValues(t, 1, a.drops(flow.Late), "the last window that could contain it ends at 18")
	require.Empty(t, a.late)
	a.pushAt(7, "k", 8)
	require.EqualValues(t, 1, a.drops(flow.Late))
	require.Equal(t, []output[int64]{{key: "k", value: 8, time: 7, carried: 21}}, a.late)
	a.ctx.Carried = 0
	a.pushAt(16, "k", 16)
	require.Zero(t, a.drops(flow.Late))
	require.Equal(t, []output[int64]{
		{key: "k", value: 16, window: window.Millis(6, 17)},
		{key: "k", value: 16 + 2, window: window.Millis(9, 20)},
		{key: "k", value: 16 + 2 + 1, window: window.Millis(10, 21)},
	}, a.rows()[:3])
}

func TestListSerde(t *testing.T) {
	s := List(serde.String)
	for _, list := range [][]string{nil, {""}, {"a", "", "bcd"}} {
		b, err := s.Append([]byte{}, list)
		require.NoError(t, err)
		got, err := s.Decode(b)
		require.NoError(t, err)
		require.Equal(t, list, got)
	}
	_, err := s.Decode([]byte{3, 'a'})
	require.ErrorContains(t, err, "truncated")
	_, err = List(serde.Int64).Decode([]byte{1, 'a'})
	require.Error(t, err)
	require.Equal(t, "list("+serde.Describe(serde.Int64)+")", serde.Describe(List(serde.Int64)))
}
