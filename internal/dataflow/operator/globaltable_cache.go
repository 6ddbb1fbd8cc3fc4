package operator

import (
	"hash/maphash"
	"sync"

	"github.com/weirstream/weir/internal/store"
)

// A rowCache is a size-limited cache of a global table's decoded rows, including negative lookups. All tasks share it:
// taking a shard's lock is much cheaper than decoding.
//
// Lookups bypass the cache while a row is being written, and a value read before the write is never inserted after it.
// Reads are therefore monotonic.
type rowCache[V any] struct {
	seed   maphash.Seed
	shards [64]cacheShard[V]
}

type cacheShard[V any] struct {
	mu      sync.RWMutex // guards the fields below
	rows    map[string]cachedRow[V]
	limit   int64 // bytes
	bytes   int64
	writing int    // rows being written
	written uint64 // rows written so far
}

type cachedRow[V any] struct {
	value   V
	present bool
	size    int64
}

// cachedOverhead is the approximate memory per entry in addition to key and value, in bytes.
const cachedOverhead = 96

func newRowCache[V any](bytes int64) *rowCache[V] {
	c := &rowCache[V]{seed: maphash.MakeSeed()}
	for i := range c.shards {
		c.shards[i].rows, c.shards[i].limit = map[string]cachedRow[V]{}, bytes/int64(len(c.shards))
	}
	return c
}

func (c *rowCache[V]) shard(key []byte) *cacheShard[V] {
	return &c.shards[maphash.Bytes(c.seed, key)%uint64(len(c.shards))]
}

// get returns the cached row for key. After a miss, pass written to put.
func (s *cacheShard[V]) get(key []byte) (r cachedRow[V], known bool, written uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r, known = s.rows[string(key)]
	return r, known, s.written
}

// put caches a row read after get, unless a write to the shard has begun since. It evicts arbitrary entries to make
// room.
func (s *cacheShard[V]) put(key []byte, r cachedRow[V], written uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.rows[string(key)]; known || s.writing > 0 || s.written != written || r.size > s.limit {
		return
	}
	s.bytes += r.size
	for k, old := range s.rows {
		if s.bytes <= s.limit {
			break
		}
		delete(s.rows, k)
		s.bytes -= old.size
	}
	s.rows[string(key)] = r
}

// begin invalidates the rows about to be written and suspends inserts into their shards.
func (c *rowCache[V]) begin(changes []store.Change) {
	for _, ch := range changes {
		s := c.shard([]byte(ch.Key))
		s.mu.Lock()
		s.writing++
		s.bytes -= s.rows[ch.Key].size
		delete(s.rows, ch.Key)
		s.mu.Unlock()
	}
}

// end resumes the inserts that begin suspended.
func (c *rowCache[V]) end(changes []store.Change) {
	for _, ch := range changes {
		s := c.shard([]byte(ch.Key))
		s.mu.Lock()
		s.writing--
		s.written++
		s.mu.Unlock()
	}
}
