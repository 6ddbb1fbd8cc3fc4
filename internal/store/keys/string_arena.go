package keys

import "unsafe"

// An Arena packs strings with similar lifetimes into shared allocations. The zero value is ready to use.
type Arena struct {
	free  []byte
	chunk int // size of the last allocation, unless one string needed more
}

// Chunks start small and double, because each open window of each task has an arena, and no budget counts its unused bytes.
const (
	minArenaChunk = 64
	maxArenaChunk = 16 << 10
)

// Copy returns b as a string allocated in the arena.
func (a *Arena) Copy(b []byte) string {
	if len(b) > len(a.free) {
		a.chunk = min(max(2*a.chunk, minArenaChunk), maxArenaChunk)
		a.free = make([]byte, max(a.chunk, len(b)))
	}
	n := copy(a.free, b)
	s := unsafe.String(unsafe.SliceData(a.free), n)
	a.free = a.free[n:]
	return s
}
