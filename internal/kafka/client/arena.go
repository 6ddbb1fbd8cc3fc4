package client

// An arena hands out memory that lives until reset, for the records of one interval. As many of its chunks are kept for the next
// as intervals have needed of late.
type arena[T any] struct {
	chunk  int // elements of a chunk
	chunks [][]T
	at     int // the chunk in use
	off    int // elements of it that are taken
	kept   int // chunks
}

// take returns n elements, which hold whatever they held before.
func (a *arena[T]) take(n int) []T {
	if n > a.chunk/4 {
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

// forgetting is the part of the chunks that each interval gives back, if it has not needed them: one in so many.
const forgetting = 16

func (a *arena[T]) reset() {
	a.kept = max(a.at+1, a.kept-(a.kept+forgetting-1)/forgetting)
	if len(a.chunks) > a.kept {
		clear(a.chunks[a.kept:])
		a.chunks = a.chunks[:a.kept]
	}
	a.at, a.off = 0, 0
}
