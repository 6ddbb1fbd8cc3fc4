package windowdef_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/window"
)

// slidingSpans lists the windows for the given timestamps the way the engine does.
func slidingSpans(s windowdef.Slide, times []int64) (all []window.Span) {
	ends := map[int64]bool{}
	for _, ts := range times {
		with, after := s.Ends(ts)
		ends[with] = true
		if slices.ContainsFunc(times, window.Millis(s.EndingAt(after)).Contains) {
			ends[after] = true
		}
	}
	for last := range ends {
		all = append(all, window.Millis(s.EndingAt(last)))
	}
	slices.SortFunc(all, func(a, b window.Span) int { return int(a.StartMs() - b.StartMs()) })
	return all
}

// The reference moves an interval in 1 ms steps, and yields a window whenever it contains a new non-empty set of
// records.
func TestSlidingMatchesDefinition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.Int64Range(1, 30).Draw(t, "size")
		times := rapid.SliceOfN(rapid.Int64Range(-60, 60), 1, 12).Draw(t, "times")
		var want []window.Span
		sets := map[string]int{}
		before := ""
		for start := int64(-60) - size - 1; start <= 61; start++ {
			var held []int64
			for _, ts := range times {
				if start <= ts && ts <= start+size {
					held = append(held, ts)
				}
			}
			if set := fmt.Sprint(held); len(held) > 0 && set != before {
				want = append(want, window.Millis(start, start+size+1))
				sets[set]++
			}
			before = fmt.Sprint(held)
		}
		got := slidingSpans(windowdef.Sliding(time.Duration(size)*ms), times)
		require.Equal(t, want, got)
		for set, n := range sets {
			require.Equal(t, 1, n, "%s is in one window only", set)
		}
		for _, a := range times {
			for _, b := range times {
				together := slices.ContainsFunc(got, func(w window.Span) bool { return w.Contains(a) && w.Contains(b) })
				require.Equal(t, max(a-b, b-a) <= size, together, "%d and %d", a, b)
			}
		}
	})
}

func TestSlidingCloses(t *testing.T) {
	s := windowdef.Sliding(10 * ms).Grace(3 * ms)
	require.EqualValues(t, 3, s.GraceMs())
	require.EqualValues(t, 24, s.ClosesAt(20))
	require.EqualValues(t, 20, s.FirstOpen(23), "the window that ends at 20 is open at 23")
	require.EqualValues(t, 21, s.FirstOpen(24))
	require.False(t, s.Late(10, 23), "[10, 20] is open")
	require.True(t, s.Late(10, 24))
	require.False(t, s.Late(10, math.MinInt64), "without a watermark nothing is late")
}

func TestSlidingAtInt64Limits(t *testing.T) {
	s := windowdef.Sliding(10 * ms).Grace(3 * ms)
	_, after := s.Ends(math.MaxInt64 - 5)
	require.EqualValues(t, math.MaxInt64, after)
	require.EqualValues(t, math.MaxInt64, s.ClosesAt(math.MaxInt64-2))
	require.EqualValues(t, math.MinInt64, s.FirstOpen(math.MinInt64))
	require.Equal(t, window.Millis(math.MinInt64, math.MinInt64+3), window.Millis(s.EndingAt(math.MinInt64+2)))
	require.Equal(t, window.Millis(math.MaxInt64-11, math.MaxInt64), window.Millis(s.EndingAt(math.MaxInt64-1)))
}

func TestSlidingDescriptions(t *testing.T) {
	require.Equal(t, "sliding 1m0s grace 5s", windowdef.Sliding(time.Minute).Grace(5*time.Second).String())
	require.Equal(t, "sliding 10ms", windowdef.Sliding(10*ms).String())
	for _, c := range []struct {
		s    windowdef.Slide
		want []string
	}{
		{windowdef.Sliding(ms), nil},
		{windowdef.Slide{}, []string{"size 0s"}},
		{windowdef.Sliding(-ms).Grace(-ms), []string{"size -1ms", "grace period -1ms"}},
		{windowdef.Sliding(ms + 1).Grace(1), []string{"size of sliding windows is not a whole", "grace is not a whole"}},
	} {
		requireErrors(t, c.s.Validate(), c.want, c.s.String())
	}
}
