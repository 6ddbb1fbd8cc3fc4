package store

// cacheReuse keeps the cache of a processor's store small while a full one would save few reads.
//
// These rows are never packed, so the garbage collector traverses all of them in every cycle. Without cgo, each block that Pebble reads
// becomes garbage. A full cache that rarely hits thus makes collections both frequent and long, which costs more than the reads.
//
// A hit is the first use of a row in a later commit interval than its previous use. Uses within one interval need no cache capacity,
// because rows are evicted only between intervals. The store judges its hits only when it is asked to evict, so state that fits in memory
// is never affected. The limit ends as soon as the small cache is hit. It also expires, because keys that return at regular intervals
// may hit a full cache and never a small one.
type cacheReuse struct {
	inserts, hits int // in the current sample
	fullRows      int // size of the cache when it was last limited; it may grow back before it is judged again

	limit int64 // bytes; 0 if there is none
	floor int64 // to which the limit falls step by step, so that no single eviction stalls the task
	until int64 // the last commit to which the limit applies
}

const (
	// limitedShare is the factor by which a cache shrinks.
	limitedShare = 16
	// insertsPerHit is the ratio above which a cache is rarely hit. Random accesses to keys that would fit in the full cache stay below it
	// in the small one.
	insertsPerHit = 2 * limitedShare
	// limitedSample is the number of inserts after which the hits of a limited cache are checked.
	limitedSample = 2000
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
	if c.limit > 0 || c.inserts < max(rows/2, c.fullRows) {
		return
	}
	if c.endSample() {
		c.limit, c.floor, c.until, c.fullRows = bytes, max(bytes/limitedShare, minLimitedBytes), commit+limitedCommits, rows
	}
}

// endSample starts a new sample, and reports whether the cache was rarely hit in the last one.
func (c *cacheReuse) endSample() (rarelyHit bool) {
	rarelyHit = c.inserts > insertsPerHit*c.hits
	c.inserts, c.hits = 0, 0
	return rarelyHit
}

// nextLimit returns the size to which the cache must shrink now, or 0 if it may grow.
func (c *cacheReuse) nextLimit(commit int64) int64 {
	switch {
	case c.limit == 0:
	case commit > c.until, c.inserts >= limitedSample && !c.endSample():
		*c = cacheReuse{fullRows: c.fullRows}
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
	s.peak.observe(len(s.rows))
	_, err := s.evictDecoded(s.bytes - limit)
	s.freeSpareCapacity()
	return err
}
