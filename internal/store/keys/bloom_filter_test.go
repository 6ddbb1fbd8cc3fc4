package keys

import (
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFilterMatchesUnexpiredKeys(t *testing.T) {
	const keys = 100_000
	e := Filter{MatchAllBefore: math.MinInt64}
	name := func(i int) string { return "key " + strconv.Itoa(i) }
	require.False(t, e.MayContain([]byte(name(0)), 0))
	for i := range keys {
		e.Add(name(i), int64(i), math.MinInt64)
	}
	falsePositives := 0
	for i := range keys {
		require.True(t, e.MayContain([]byte(name(i)), -1), "no false negatives")
		if e.MayContain([]byte(name(i+keys)), -1) {
			falsePositives++
		}
	}
	require.Less(t, falsePositives, keys/100)
	require.True(t, e.MayContain([]byte(name(keys-1)), keys-2))
	require.False(t, e.MayContain([]byte(name(keys-1)), keys-1), "all keys have expired")
	require.Empty(t, e.sets)

	e.MatchAllBefore = 7
	require.True(t, e.MayContain([]byte("any"), 6), "every key matches below MatchAllBefore")
	require.False(t, e.MayContain([]byte("any"), 7))
}

// The filter's size depends on the unexpired keys, not on all keys ever added.
func TestFilterSizeIsBounded(t *testing.T) {
	const open = 20_000
	e := Filter{MatchAllBefore: math.MinInt64}
	e.Add("as late as can be", math.MaxInt64, math.MinInt64)
	peak := 0
	for i := range int64(1_000_000) {
		e.Add(strconv.FormatInt(i, 10), i+open, i)
		bytes := 0
		for _, s := range e.sets {
			bytes += 8 * len(s.bits)
		}
		peak = max(peak, bytes)
	}
	require.True(t, e.MayContain([]byte("as late as can be"), 1_000_000))
	require.Less(t, peak, 10*open*bitsPerKey/8)
}
