package keys

import "unsafe"

// An Arena packs strings with similar lifetimes into shared allocations. The zero value is ready to use.
type Arena struct{ free []byte }

const arenaChunk = 16 << 10

// Copy returns b as a string allocated in the arena.
func (a *Arena) Copy(b []byte) string {
	if len(b) > len(a.free) {
		a.free = make([]byte, max(arenaChunk, len(b)))
	}
	n := copy(a.free, b)
	s := unsafe.String(unsafe.SliceData(a.free), n)
	a.free = a.free[n:]
	return s
}
