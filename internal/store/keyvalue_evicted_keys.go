package store

import (
	"math"

	"github.com/weirstream/weir/internal/store/keys"
)

// evictedKeys spares a key-value store the Pebble read for a new key, as long as the store was opened empty and has
// evicted few rows. Keys never leave the filter, so it is given up before it grows large in relation to the cache.
type evictedKeys struct {
	filter  keys.Filter
	added   int
	limit   int  // for added
	unknown bool // Pebble may hold rows that were not added
}

// evictionsPerCachedRow limits the filter, which takes up to 4 bytes per eviction, to about a fifth of the cache's peak.
const evictionsPerCachedRow = 8

// add records an eviction from a cache that holds the given number of rows.
func (e *evictedKeys) add(key string, cached int) {
	e.added, e.limit = e.added+1, max(e.limit, evictionsPerCachedRow*cached)
	if e.unknown || e.added > e.limit {
		*e = evictedKeys{unknown: true}
		return
	}
	e.filter.Add(key, math.MaxInt64, 0)
}

func (e *evictedKeys) mayContain(key []byte) bool { return e.unknown || e.filter.MayContain(key, 0) }
