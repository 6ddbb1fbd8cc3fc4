package engine

// MemoryShares returns how many bytes of a MemoryLimit go to the store caches and to Pebble under the current GC
// settings.
func Shares(limit int64) (caches, pebble int64) {
	gogc, goLimit := gcSettings()
	b := divideMemory(limit, gogc, goLimit, pebbleInHeap)
	return b.caches, b.pebble
}
