package state

import (
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEvicted(t *testing.T) {
	const keys = 100_000
	e := evicted{before: math.MinInt64}
	name := func(i int) string { return "key " + strconv.Itoa(i) }
	require.False(t, e.has([]byte(name(0)), 0))
	for i := range keys {
		e.add(name(i), int64(i), math.MinInt64)
	}
	wrong := 0
	for i := range keys {
		require.True(t, e.has([]byte(name(i)), -1), "nothing that was evicted may be missed")
		if e.has([]byte(name(i+keys)), -1) {
			wrong++
		}
	}
	require.Less(t, wrong, keys/100)
	require.True(t, e.has([]byte(name(keys-1)), keys-2))
	require.False(t, e.has([]byte(name(keys-1)), keys-1), "everything is closed")
	require.Empty(t, e.sets)

	e.before = 7
	require.True(t, e.has([]byte("any"), 6), "it may have been there before")
	require.False(t, e.has([]byte("any"), 7))
}

// What remembers keys is as large as those are many that are not closed yet, however many there were.
func TestEvictedDoesNotGrow(t *testing.T) {
	const open = 20_000
	e := evicted{before: math.MinInt64}
	e.add("as late as can be", math.MaxInt64, math.MinInt64)
	most := 0
	for i := range int64(1_000_000) {
		e.add(strconv.FormatInt(i, 10), i+open, i)
		bytes := 0
		for _, s := range e.sets {
			bytes += 8 * len(s.bits)
		}
		most = max(most, bytes)
	}
	require.True(t, e.has([]byte("as late as can be"), 1_000_000))
	require.Less(t, most, 10*open*bitsPerKey/8)
}
