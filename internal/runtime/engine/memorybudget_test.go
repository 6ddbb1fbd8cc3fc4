package engine

import (
	"math"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDivideMemory(t *testing.T) {
	const limit = 512 << 20
	for name, c := range map[string]struct {
		gogc    float64
		goLimit int64
		caches  int64 // MiB
		inHeap  int64 // the same with Pebble in Go's heap
	}{
		"Go's defaults":             {100, math.MaxInt64, 104, 104},
		"more garbage":              {200, math.MaxInt64, 40, 32},
		"stream.Main":               {200, limit*3/4 - 48<<20, 164, 100},
		"without cgo":               {200, limit - 48<<20, 200, 196},
		"only a memory limit":       {math.Inf(1), limit / 2, 104, 40},
		"Go limit above the budget": {100, 8 * limit, 104, 104},
		"no collection at all":      {math.Inf(1), math.MaxInt64, 32, 32},
	} {
		require.Equal(t, c.inHeap, divideMemory(limit, c.gogc, c.goLimit, true).caches>>20, name)
		b := divideMemory(limit, c.gogc, c.goLimit, false)
		require.Equal(t, c.caches, b.caches>>20, name)
		require.LessOrEqual(t, b.pebble+b.caches+b.buffers, int64(limit), name)
	}
}

// Live data plus GC headroom fits in the Go memory limit, and that limit plus off-heap memory fits in MemoryLimit.
func TestGoLimit(t *testing.T) {
	require.EqualValues(t, 312<<20, goLimit(480<<20, false))
	require.EqualValues(t, 432<<20, goLimit(480<<20, true))
	require.EqualValues(t, 52<<20, goLimit(128<<20, false), "the binary, Pebble and the C allocator take up to 70 MiB")
	require.EqualValues(t, 32<<20, goLimit(64<<20, false))
	for _, inHeap := range []bool{false, true} {
		for limit := int64(256 << 20); limit <= 8<<30; limit *= 2 {
			most := goLimit(limit, inHeap)
			b := divideMemory(limit, 200, most, inHeap)
			alive, outside, garbage := b.caches+b.buffers+heapOverhead, b.pebble, int64(56<<20)
			if inHeap {
				alive, outside = alive+b.pebble/2, 0
			}
			require.GreaterOrEqual(t, most-alive, garbage, "garbage within %d MiB, Pebble in the heap: %v", limit>>20, inHeap)
			require.Less(t, most+outside, limit)
			require.Greater(t, b.maxLive, alive-b.buffers, "caches of the estimated size do not shrink without a backlog")
			require.GreaterOrEqual(t, most-b.maxLive, most/3)
			require.Zero(t, divideMemory(limit, 100, 2*limit, inHeap).maxLive, "the heap may be the host program's")
		}
	}
}

func TestGCSettings(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(150))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 40))
	gogc, limit := gcSettings()
	require.EqualValues(t, 150, gogc)
	require.EqualValues(t, 1<<40, limit)
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(math.MaxInt64)
	gogc, limit = gcSettings()
	require.True(t, math.IsInf(gogc, 1), "no collection: %v", gogc)
	require.EqualValues(t, math.MaxInt64, limit)
}
