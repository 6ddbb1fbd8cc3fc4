package operator

import (
	"hash/maphash"
	"sync"

	"github.com/weirstream/weir/state"
)

// A rowCache keeps rows decoded that several tasks look up at the same time, in so many bytes. It keeps in mind, too,
// which keys have no row. A lock for each of many shards costs a fraction of a decoding, and one copy of a row is
// enough for all tasks.
//
// While a row is written, look-ups of it go past the cache, and what was read before that does not enter it any more.
// So nobody who has seen a row new sees it old again.
type rowCache[V any] struct {
	seed   maphash.Seed
	shards [64]cacheShard[V]
}

type cacheShard[V any] struct {
	mu      sync.RWMutex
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

// cachedOverhead is about what a row costs besides key and value, in bytes.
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

// get returns a key's row, if it is known. If not, written is for put.
func (s *cacheShard[V]) get(key []byte) (r cachedRow[V], known bool, written uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r, known = s.rows[string(key)]
	return r, known, s.written
}

// put keeps a row that was read after get, unless one has been written meanwhile. Others leave for it, whichever the
// map names first.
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

// begin forgets the rows that are about to change.
func (c *rowCache[V]) begin(changes []state.Change) {
	for _, ch := range changes {
		s := c.shard([]byte(ch.Key))
		s.mu.Lock()
		s.writing++
		s.bytes -= s.rows[ch.Key].size
		delete(s.rows, ch.Key)
		s.mu.Unlock()
	}
}

// end lets them be kept again.
func (c *rowCache[V]) end(changes []state.Change) {
	for _, ch := range changes {
		s := c.shard([]byte(ch.Key))
		s.mu.Lock()
		s.writing--
		s.written++
		s.mu.Unlock()
	}
}
