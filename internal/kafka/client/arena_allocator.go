package client

// arena allocates memory for the records of one commit interval. reset frees all allocations and retains as many chunks
// as recent intervals needed.
type arena[T any] struct {
	chunk  int // elements per chunk
	chunks [][]T
	at     int // the chunk in use
	off    int // elements used in that chunk
	kept   int // number of chunks to retain

	full bool // until the next reset, allocations are left to the garbage collector
}

// take allocates n elements without zeroing them.
func (a *arena[T]) take(n int) []T {
	if n > a.chunk/4 || a.full {
		return make([]T, n)
	}
	if a.off+n > a.chunk {
		a.at, a.off = a.at+1, 0
	}
	if a.at == len(a.chunks) {
		a.chunks = append(a.chunks, make([]T, a.chunk))
	}
	taken := a.chunks[a.at][a.off : a.off+n : a.off+n]
	a.off += n
	return taken
}

// abandon leaves the chunks, and all allocations until the next reset, to the garbage collector.
func (a *arena[T]) abandon() { *a = arena[T]{chunk: a.chunk, full: true} }

// Each reset releases up to 1/shrinkDivisor of the retained chunks if they were unused.
const shrinkDivisor = 16

func (a *arena[T]) reset() {
	a.kept = max(a.at+1, a.kept-(a.kept+shrinkDivisor-1)/shrinkDivisor)
	if len(a.chunks) > a.kept {
		clear(a.chunks[a.kept:])
		a.chunks = a.chunks[:a.kept]
	}
	a.at, a.off, a.full = 0, 0, false
}
