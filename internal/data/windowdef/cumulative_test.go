package windowdef_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/window"
)

// cumulativeSpans lists the cumulative windows of ts the way the engine does.
func cumulativeSpans(g windowdef.Growing, ts int64) (all []window.Span) {
	steps, start := g.Steps(), g.Start(ts)
	for step := steps.First(ts); g.Start(step) == start; step = steps.Next(step) {
		all = append(all, window.Millis(start, steps.EndOf(step)))
	}
	return all
}

func TestCumulativeMatchesDefinition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		step := rapid.Int64Range(1, 20).Draw(t, "step")
		n := rapid.Int64Range(1, 10).Draw(t, "steps")
		offset := rapid.Int64Range(-100, 100).Draw(t, "offset")
		ts := rapid.Int64Range(-1000, 1000).Draw(t, "ts")
		var want []window.Span
		for start := offset - 2000 - (2000 % (n * step)); start <= ts; start++ {
			if (start-offset)%(n*step) != 0 {
				continue
			}
			for end := start + step; end <= start+n*step; end += step {
				if ts < end {
					want = append(want, window.Millis(start, end))
				}
			}
		}
		d := func(n int64) time.Duration { return time.Duration(n) * ms }
		g := windowdef.Cumulative(d(step), windowdef.Tumbling(d(n*step)).Offset(d(offset))).Grace(5 * ms)
		require.NoError(t, g.Validate())
		require.Equal(t, want, cumulativeSpans(g, ts))
		require.Equal(t, want[0].EndMs()+5, g.Steps().ClosesAt(g.Steps().First(ts)))
	})
}

// The last step ends with the day, even on days with a daylight saving transition.
func TestCumulativeDays(t *testing.T) {
	g := windowdef.Cumulative(6*time.Hour, windowdef.Calendar(windowdef.Day, zone(t, "Europe/Berlin")))
	require.NoError(t, g.Validate())
	require.Equal(t, []window.Span{
		span(t, "2026-03-28T23:00:00Z", "2026-03-29T05:00:00Z"), span(t, "2026-03-28T23:00:00Z", "2026-03-29T11:00:00Z"),
		span(t, "2026-03-28T23:00:00Z", "2026-03-29T17:00:00Z"), span(t, "2026-03-28T23:00:00Z", "2026-03-29T22:00:00Z"),
	}, cumulativeSpans(g, instant(t, "2026-03-28T23:00:00Z").UnixMilli()))
	require.Equal(t, []window.Span{
		span(t, "2026-10-24T22:00:00Z", "2026-10-25T22:00:00Z"), span(t, "2026-10-24T22:00:00Z", "2026-10-25T23:00:00Z"),
	}, cumulativeSpans(g, instant(t, "2026-10-25T21:59:00Z").UnixMilli()))
}

func TestCumulativeDescriptions(t *testing.T) {
	day := windowdef.Tumbling(24 * time.Hour)
	require.Equal(t, "cumulative 1h0m0s in tumbling 24h0m0s grace 5s", windowdef.Cumulative(time.Hour, day).Grace(5*time.Second).String())
	for _, c := range []struct {
		g    windowdef.Growing
		want string
	}{
		{windowdef.Cumulative(0, day), "step 0s must be"},
		{windowdef.Cumulative(ms+1, day), "step is not a whole"},
		{windowdef.Cumulative(7*time.Hour, day), "not a multiple of step 7h0m0s"},
		{windowdef.Cumulative(time.Hour, windowdef.Hopping(24*time.Hour, time.Hour)), "overlap"},
		{windowdef.Cumulative(time.Hour, windowdef.Tumbling(0)), "size 0s"},
		{windowdef.Growing{}, "step 0s"},
	} {
		require.ErrorContains(t, c.g.Validate(), c.want)
		require.NotPanics(t, func() { c.g.Steps().First(5); c.g.Start(5) })
	}
}
