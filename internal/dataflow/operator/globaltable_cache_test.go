package operator

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// The cache stays within its limit and accounts for its size exactly.
func TestRowCacheKeepsItsLimit(t *testing.T) {
	const limit, size = 64 << 10, 100
	c := newRowCache[int](limit)
	kept := func() (rows int, bytes int64) {
		for i := range c.shards {
			rows += len(c.shards[i].rows)
			bytes += c.shards[i].bytes
		}
		return rows, bytes
	}
	for n := range 5_000 {
		key := []byte(fmt.Sprint(n))
		s := c.shard(key)
		_, known, written := s.get(key)
		require.False(t, known)
		s.put(key, cachedRow[int]{value: n, present: true, size: size}, written)
	}
	rows, bytes := kept()
	require.EqualValues(t, rows*size, bytes)
	require.LessOrEqual(t, bytes, int64(limit))
	require.Greater(t, bytes, int64(limit*8/10), "the cache should use most of its budget")
}
