package operator

import (
	"reflect"

	"github.com/weirstream/weir/internal/data/deepcopy"
)

// A commitBuffer indexes the rows that an operator holds by key until the next flush. They need no store: they are flushed in the
// transaction that commits their input, and reprocessing rebuilds them after an abort.
//
// The operator keeps the rows in a typed slice. The buffer reaches that by reflection, so that it is compiled only once. It reports its
// memory as a cache does: growth makes the worker commit, and eviction frees the unused capacity.
type commitBuffer struct {
	noStore
	index map[string]int
	rows  reflect.Value

	slotBytes int64 // per row of capacity, including the index
	heapBytes int64 // that a row refers to, by the last sample
	keyBytes  int64
	lookups   int
}

const (
	indexEntryBytes = 48
	lookupsPerSize  = 1024 // between two samples of the rows' size
)

// newCommitBuffer returns a buffer for the slice that rows points to.
func newCommitBuffer(node int32, rows any) commitBuffer {
	slice := reflect.ValueOf(rows).Elem()
	return commitBuffer{
		noStore: noStore{node: int(node)}, index: map[string]int{}, rows: slice, slotBytes: int64(slice.Type().Elem().Size()) + indexEntryBytes,
	}
}

// find returns the row of a key.
func (b *commitBuffer) find(key []byte) (i int, ok bool) {
	if b.lookups--; b.lookups < 0 && len(b.index) > 0 {
		b.sampleSize()
	}
	i, ok = b.index[string(key)]
	return i, ok
}

// insert assigns the next row to a key that has none, and returns a copy of the key.
func (b *commitBuffer) insert(key []byte) string {
	own := string(key)
	b.index[own] = len(b.index)
	b.keyBytes += int64(len(own))
	return own
}

func (b *commitBuffer) sampleSize() {
	n := len(b.index)
	b.heapBytes = int64(deepcopy.HeapSize(b.rows.Slice3(0, n, n))/n) - int64(b.rows.Type().Elem().Size())
	b.lookups = lookupsPerSize
}

// reset forgets all rows.
func (b *commitBuffer) reset() {
	if len(b.index) == 0 {
		return
	}
	const minCapacity = 256
	wasSparse := b.rows.Cap() > max(16*len(b.index), minCapacity) // clearing a map takes time in proportion to its capacity
	if b.keyBytes = 0; wasSparse {
		b.release()
		return
	}
	clear(b.index)
	b.rows.Clear()
	b.rows.SetLen(0)
}

func (b *commitBuffer) release() {
	b.index = map[string]int{}
	b.rows.SetZero()
}

// Dirty implements flow.Cache.
func (b *commitBuffer) Dirty() int { return len(b.index) }

// Bytes implements flow.Cache.
func (b *commitBuffer) Bytes() int64 {
	return int64(b.rows.Cap())*b.slotBytes + int64(len(b.index))*b.heapBytes + b.keyBytes
}

// Evict implements flow.Cache.
func (b *commitBuffer) Evict(int64) (int64, error) {
	if len(b.index) > 0 {
		return 0, nil
	}
	defer b.release()
	return b.Bytes(), nil
}
