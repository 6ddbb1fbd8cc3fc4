package worker

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCacheBudgetFollowsTheLiveHeap(t *testing.T) {
	b := &cacheBudget{cfg: &Config{CacheBytes: 200 << 20, MaxLiveHeap: 400 << 20}}
	settle := func(othersMiB int64) int64 { // rows take twice their estimated size
		for range 20 {
			b.adjust(b.cycles+1, othersMiB<<20+2*b.bytes())
		}
		return b.bytes() >> 20
	}
	require.EqualValues(t, 125, settle(150))
	require.EqualValues(t, 50, settle(4000))
	require.EqualValues(t, 200, settle(0))

	b.adjust(b.cycles, 800<<20)
	require.Zero(t, b.cut, "evictions show only after the next collection")
}

func TestCacheBudgetReadsTheHeapOnlyWithALimit(t *testing.T) {
	runtime.GC()
	for limit, want := range map[int64]int64{0: 400, 1 << 10: 100, 1 << 40: 400} {
		b := &cacheBudget{cfg: &Config{CacheBytes: 400, MaxLiveHeap: limit}}
		require.Equal(t, want, b.update())
	}
}

func TestCachesYieldTheMemoryOfCalls(t *testing.T) {
	for forCalls, want := range map[int64]int64{0: 400, 100: 300, 1000: 100} {
		b := &cacheBudget{cfg: &Config{CacheBytes: 400}, forCalls: forCalls}
		require.Equal(t, want, b.update())
	}
}
