package engine

import (
	"math"
	"runtime/metrics"
)

// A budget says how an app's MemoryLimit is divided.
type budget struct {
	pebble  int64 // its block cache and memtables; see pebbleInHeap
	caches  int64 // of the tasks of all workers
	buffers int64 // records fetched ahead, and as much for records being written
	bulk    int64 // changes sorted at a time while restoring, before tasks have caches
}

// besides is about what Go's heap holds that is neither a cache nor a buffer:
// batches on their way to Pebble, its own bookkeeping, clients. Caches that left
// nothing for it would have the collector run without end.
const besides = 24 << 20

// leastGarbage is what may lie about, at least, before the collector runs again: with less it would run most of the time.
const leastGarbage = 56 << 20

// GoLimit is the Go memory limit (see debug.SetMemoryLimit) that suits a process
// which does nothing but run an app with that MemoryLimit, in bytes.
func GoLimit(limit int64) int64 { return goLimit(limit, pebbleInHeap) }

// goLimit leaves room for the program itself and, where Pebble's memory is C's,
// for that and what C's allocator holds on to.
func goLimit(limit int64, pebbleInHeap bool) int64 {
	rest := limit - 32<<20
	if !pebbleInHeap {
		rest -= pebbleShare(limit) + 16<<20
	}
	return max(rest, limit/2)
}

func pebbleShare(limit int64) int64 { return limit / 4 }

// divide divides a limit. What garbage collection lets lie about counts too: with
// GOGC at 100, Go's heap takes twice of what is alive. A library must not change
// that for the program that it is part of; it can only take less. Where the
// program has set a memory limit that fits (see GoLimit), the collector works
// harder instead, and needs some garbage so as not to run most of the time.
func divide(limit int64, gogc float64, goLimit int64, pebbleInHeap bool) budget {
	b := budget{pebble: pebbleShare(limit), buffers: limit / 8, bulk: limit / 4}
	heap, others := limit-b.pebble, b.buffers+besides
	if pebbleInHeap { // state.Open uses half of what it gets
		heap, others = limit, others+b.pebble/2
	}
	alive := int64(float64(heap) * 100 / (100 + gogc))
	if goLimit <= limit {
		heap = min(heap, goLimit)
		alive = max(alive, heap-max(heap/4, leastGarbage))
	}
	b.caches = max(alive-others, limit/16)
	return b
}

// collector reads how the garbage collector is set: GOGC in percent, and the
// memory limit in bytes.
func collector() (gogc float64, limit int64) {
	s := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(s)
	gogc, limit = math.Inf(1), math.MaxInt64
	if v := s[0].Value; v.Kind() == metrics.KindUint64 && v.Uint64() < 1<<31 {
		gogc = float64(v.Uint64())
	}
	if v := s[1].Value; v.Kind() == metrics.KindUint64 && v.Uint64() < math.MaxInt64 {
		limit = int64(v.Uint64())
	}
	return gogc, limit
}
