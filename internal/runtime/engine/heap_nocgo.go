//go:build !cgo

package engine

// pebbleInHeap says whether Pebble's block cache and memtables are in Go's heap.
// Without cgo, as in packaged jobs, they are.
const pebbleInHeap = true
