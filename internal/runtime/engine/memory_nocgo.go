//go:build !cgo

package engine

// pebbleInHeap is true without cgo, as in packaged jobs: Pebble allocates its block cache and memtables on the Go heap.
const pebbleInHeap = true
