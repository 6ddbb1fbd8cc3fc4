package client

import (
	"slices"
	"sync"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"
)

// pool recycles the record slices that fetched batches are decoded into, which would otherwise be half of the
// consumer's allocations. It is safe for concurrent use.
type pool struct {
	limit int // maximum number of pooled records

	mu   sync.Mutex
	free [][]kgo.Record // most recently returned last
	kept int            // total capacity of free
}

const keepBatches = 256 // maximum number of pooled slices

// Pools returns a client option that recycles fetched records, retaining up to the given number of bytes.
func Pools(bytes int64) kgo.Opt {
	return kgo.WithPools(&pool{limit: int(bytes / int64(unsafe.Sizeof(kgo.Record{})))})
}

// GetRecords implements kgo.PoolRecords.
func (p *pool) GetRecords(n int) []kgo.Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, recs := range slices.Backward(p.free) {
		if fits := cap(recs); fits >= n && fits <= 2*n {
			p.drop(i)
			return recs[:0]
		}
	}
	return make([]kgo.Record, 0, n+n/8) // the next batches may be a little larger
}

// PutRecords implements kgo.PoolRecords. It evicts the oldest slices when the pool is full.
func (p *pool) PutRecords(recs []kgo.Record) {
	clear(recs) // a fetch that begins within a batch skips records, which are never recycled, and would keep all of the batch in memory
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free, p.kept = append(p.free, recs), p.kept+cap(recs)
	for p.kept > p.limit || len(p.free) > keepBatches {
		p.drop(0)
	}
}

func (p *pool) drop(i int) {
	p.kept -= cap(p.free[i])
	p.free = slices.Delete(p.free, i, i+1)
}

var _ kgo.PoolRecords = (*pool)(nil)
