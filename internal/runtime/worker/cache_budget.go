package worker

import "runtime/metrics"

// cacheBudget lowers the size of a worker's caches while the process has more live memory than planned.
//
// The sizes of rows and buffers are estimates, and user functions hold memory too. If the live heap approaches the Go memory limit, the
// garbage collector runs continuously, and then lets the heap exceed that limit. The caches are the only part that can yield.
//
// It belongs to the worker goroutine.
type cacheBudget struct {
	cfg    *Config
	cut    int64  // bytes by which the caches stay below Config.CacheBytes
	cycles uint64 // garbage collections at the last adjustment

	rowBytes int64 // by how much each changed row has grown the caches in recent flushes
	forCalls int64 // the most that calls have held in the last interval; no memory is set aside for them
}

func (b *cacheBudget) bytes() int64 {
	return b.cfg.CacheBytes - max(b.cut, min(b.forCalls, b.maxCut()))
}

func (b *cacheBudget) maxCut() int64 { return b.cfg.CacheBytes * 3 / 4 }

// update takes the latest collection and the room for large batches into account, and returns the new budget.
func (b *cacheBudget) update() int64 {
	if b.cfg.MaxLiveHeap > 0 {
		s := [...]metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}}
		metrics.Read(s[:])
		b.adjust(s[0].Value.Uint64(), int64(s[1].Value.Uint64())+b.cfg.Client.Batches.Expected())
	}
	return b.bytes()
}

// adjust changes the budget once per collection, by the fraction by which the live heap differs from its limit. The caches of all workers
// together are smaller than that limit, so they never correct more than the difference. A quarter of the budget always remains, because
// the excess may not be the caches' at all.
func (b *cacheBudget) adjust(cycles uint64, live int64) {
	if cycles == b.cycles {
		return
	}
	excess := float64(live-b.cfg.MaxLiveHeap) / float64(b.cfg.MaxLiveHeap)
	b.cycles, b.cut = cycles, min(max(b.cut+int64(excess*float64(b.cfg.CacheBytes)), 0), b.maxCut())
}

// minRowBytes is the estimate for a changed row that was already cached.
const minRowBytes = 256

// dirtyBytes estimates the memory of changed rows. A store knows their size only once it has encoded them, which it does in a flush.
func (b *cacheBudget) dirtyBytes(rows int) int64 { return int64(rows) * max(b.rowBytes, minRowBytes) }

// observeFlush learns from a flush that has grown the caches by the given bytes. A few commits of small rows do not undo that.
func (b *cacheBudget) observeFlush(rows int, growth int64) {
	if rows > 0 {
		b.rowBytes = max(growth/int64(rows), b.rowBytes-b.rowBytes/8)
	}
}

// freeMemory returns the function for flow.Env.FreeMemory.
func (c *Config) freeMemory() func() {
	if c.MaxLiveHeap == 0 || c.DB == nil {
		return nil
	}
	return c.DB.DropCachedBlocks
}
