package state

// cacheReuse keeps the cache of a processor's store small while a full one would save few reads.
//
// These rows are never packed, so the garbage collector traverses all of them in every cycle. Without cgo, each block that Pebble reads
// becomes garbage. A full cache that rarely hits thus makes collections both frequent and long, and costs several times as much as the reads.
//
// A hit is the first use of a row in a later commit interval than its previous use. Uses within one interval need no cache capacity,
// because rows are evicted only between intervals. The store judges its hits only when it is asked to evict, so state that fits in memory
// is never affected. A small cache cannot tell whether a full one would hit again, so the limit expires.
type cacheReuse struct {
	inserts, hits int // since the last judgment, or since the limit expired

	limit int64 // bytes; 0 if there is none
	floor int64 // to which the limit falls step by step, so that no single eviction stalls the task
	until int64 // the last commit to which the limit applies
}

const (
	// insertsPerHit is the ratio above which the cache is limited. Losing all of its hits then adds at most an eighth to the misses.
	insertsPerHit = 8
	// limitedCommits is the number of commits for which a limit applies.
	limitedCommits = 1000
	// minLimitedBytes is a cache size that costs the garbage collector little.
	minLimitedBytes = 1 << 20
)

// insert counts a row that enters the cache after the given commit.
func (c *cacheReuse) insert(r *rowBase, commit int64) {
	r.usedAfter = uint16(commit)
	c.inserts++
}

// use counts an access to a cached row after the given commit.
func (c *cacheReuse) use(r *rowBase, commit int64) {
	if r.usedAfter != uint16(commit) {
		r.usedAfter = uint16(commit)
		c.hits++
	}
}

// judge decides whether to limit a full cache of the given size, once half as many rows have entered it.
func (c *cacheReuse) judge(rows int, bytes, commit int64) {
	if c.limit > 0 || c.inserts < rows/2 {
		return
	}
	if c.inserts > insertsPerHit*c.hits {
		c.limit, c.floor, c.until = bytes, max(bytes/16, minLimitedBytes), commit+limitedCommits
	}
	c.inserts, c.hits = 0, 0
}

// nextLimit returns the size to which the cache must shrink now, or 0 if it may grow.
func (c *cacheReuse) nextLimit(commit int64) int64 {
	switch {
	case c.limit == 0:
	case commit > c.until:
		*c = cacheReuse{}
	default:
		c.limit = max(c.limit-c.floor, c.floor)
	}
	return c.limit
}

// limitCache evicts the rows beyond the limit of s.reuse.
func (s *keyValue) limitCache() error {
	limit := s.reuse.nextLimit(s.committed)
	if limit == 0 || s.bytes <= limit {
		return nil
	}
	s.peak = max(s.peak, len(s.rows))
	_, err := s.evictDecoded(s.bytes - limit)
	s.shrinkMap()
	return err
}
