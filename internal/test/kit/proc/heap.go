package proc

import "runtime"

// LiveHeap returns the size of this process's reachable objects, in bytes.
func LiveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
