package engine

// Shares are those of caches and of Pebble in a MemoryLimit, in bytes, with the garbage collector as it is set now.
func Shares(limit int64) (caches, pebble int64) {
	gogc, goLimit := collector()
	b := divide(limit, gogc, goLimit, pebbleInHeap)
	return b.caches, b.pebble
}
