package operator

import (
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A frameQueue holds rows of a frame, each as its position and its arguments. It never deletes an element, because one row can displace
// all others, and their tombstones would stay in memory until the commit. Elements are overwritten if it has a capacity, or else expire.
type frameQueue struct {
	elements   *state.Map[int64, Accumulator]
	capacity   int64
	width      int   // of an element
	first, end int64 // the indexes in use
}

// maxPointReads is the number of elements that dropBefore reads singly. A scan takes longer to start, but does not fill the cache.
const maxPointReads = 16

func (q *frameQueue) key(i int64) int64 {
	if q.capacity > 0 {
		return i % q.capacity
	}
	return i
}

func (q *frameQueue) get(i int64) Accumulator {
	if element, ok := q.elements.Get(q.key(i)); ok {
		return element
	}
	return make(Accumulator, q.width) // a restore has moved the watermark past its expiry
}

// args returns a copy of the arguments at an index.
func (q *frameQueue) args(i int64) []value.Value { return q.get(i)[1:] }

func (q *frameQueue) push(position int64, args []value.Value) {
	q.elements.Put(q.key(q.end), append(Accumulator{value.NewBigInt(position)}, args...))
	q.end++
}

// dropBefore removes the elements before a position, and passes their arguments to dropped. With a capacity, that is at most one.
func (q *frameQueue) dropBefore(position int64, dropped func(args []value.Value)) {
	drop := func(element Accumulator) bool {
		if element[0].Int() >= position {
			return false
		}
		dropped(element[1:])
		q.first++
		return true
	}
	for range maxPointReads {
		if q.first == q.end || !drop(q.get(q.first)) {
			return
		}
	}
	for _, element := range q.elements.Range().From(q.first).Before(q.end).All() {
		if !drop(element) {
			return
		}
	}
}
