package eventtime_test

import (
	"math"
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirstream/weir/internal/data/eventtime"
)

const ms = time.Millisecond

// drawTime draws timestamps near zero, near the limits of int64, or anywhere.
func drawTime(t *rapid.T, name string) int64 {
	return rapid.OneOf(
		rapid.Int64Range(-300, 300),
		rapid.Int64(),
		rapid.Int64Range(math.MinInt64, math.MinInt64+300),
		rapid.Int64Range(math.MaxInt64-300, math.MaxInt64),
	).Draw(t, name)
}

// The watermark must be the maximum of the committed watermark and each timestamp minus the bound, computed without
// overflow and with timestamps capped below Infinite.
func TestPartitionMatchesDefinition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		bound := rapid.Int64Range(0, 100).Draw(t, "bound")
		anyTime := rapid.Custom(func(t *rapid.T) int64 { return drawTime(t, "ts") })
		committed := rapid.OneOf(rapid.Just(eventtime.None), anyTime).Draw(t, "committed")
		p := eventtime.NewPartition(eventtime.Bounded(time.Duration(bound)*ms), committed)
		want := committed
		for range rapid.IntRange(0, 10).Draw(t, "records") {
			require.Equal(t, want, p.Watermark())
			ts := drawTime(t, "ts")
			p.Observe(ts)
			w := new(big.Int).Sub(big.NewInt(min(ts, math.MaxInt64-1)), big.NewInt(bound))
			if w.IsInt64() {
				want = max(want, w.Int64())
			}
		}
		require.Equal(t, want, p.Watermark())
	})
}

func TestPartitionRestore(t *testing.T) {
	p := eventtime.NewPartition(eventtime.Bounded(5*ms), eventtime.None)
	p.Observe(100)
	p.Restore(40)
	require.Equal(t, int64(40), p.Watermark(), "Restore must be able to lower the watermark")
	p.Observe(44)
	require.Equal(t, int64(40), p.Watermark())
	p.Observe(46)
	require.Equal(t, int64(41), p.Watermark())
	p.Restore(eventtime.None)
	require.Equal(t, eventtime.None, p.Watermark())
	p.Observe(math.MinInt64)
	require.Equal(t, eventtime.None, p.Watermark())
}

func TestRecordCannotReachInfinite(t *testing.T) {
	p := eventtime.NewPartition(eventtime.Strategy{}, eventtime.None)
	p.Observe(math.MaxInt64)
	require.Less(t, p.Watermark(), eventtime.Infinite)
	p.Restore(eventtime.Infinite)
	p.Observe(math.MaxInt64)
	require.Equal(t, eventtime.Infinite, p.Watermark(), "a record must not lower an infinite watermark")
}

func BenchmarkObserve(b *testing.B) {
	b.ReportAllocs()
	p := eventtime.NewPartition(eventtime.Bounded(10*time.Second), eventtime.None)
	var ts int64
	for b.Loop() {
		ts += 3
		p.Observe(ts)
	}
}
