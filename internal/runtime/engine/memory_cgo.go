//go:build cgo

package engine

// pebbleInHeap is false with cgo: Pebble allocates its block cache and memtables outside the Go heap.
const pebbleInHeap = false
