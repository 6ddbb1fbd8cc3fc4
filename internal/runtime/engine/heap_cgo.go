//go:build cgo

package engine

// pebbleInHeap says whether Pebble's block cache and memtables are in Go's heap.
// With cgo, they are C's.
const pebbleInHeap = false
