package client

import (
	"slices"
	"sync"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A pool hands out the records that fetches are decoded into, and takes them
// back when all of a batch have been processed: they are half of what reading
// would otherwise allocate. It is safe for concurrent use.
type pool struct {
	most int // records that are kept

	mu   sync.Mutex
	free [][]kgo.Record // of batches, those that came back last behind
	kept int            // records in them
}

const keepBatches = 256 // at most

// Pools is an option for clients whose fetched records are recycled. So many bytes of them are kept.
func Pools(bytes int64) kgo.Opt {
	return kgo.WithPools(&pool{most: int(bytes / int64(unsafe.Sizeof(kgo.Record{})))})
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

// PutRecords implements kgo.PoolRecords. What has not been asked for longest makes room.
func (p *pool) PutRecords(recs []kgo.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free, p.kept = append(p.free, recs), p.kept+cap(recs)
	for p.kept > p.most || len(p.free) > keepBatches {
		p.drop(0)
	}
}

func (p *pool) drop(i int) {
	p.kept -= cap(p.free[i])
	p.free = slices.Delete(p.free, i, i+1)
}

var _ kgo.PoolRecords = (*pool)(nil)
