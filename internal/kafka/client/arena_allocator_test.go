package client

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestArena(t *testing.T) {
	a := arena[int]{chunk: 8}
	one, two := a.take(2), a.take(2)
	one[0], one[1], two[0], two[1] = 1, 2, 3, 4
	require.Equal(t, []int{1, 2}, one, "allocations do not overlap")
	require.Equal(t, 2, cap(one), "append must not overwrite the next allocation")
	require.Len(t, a.take(100), 100)
	require.NotNil(t, a.take(0))
	require.Len(t, a.chunks, 1, "large allocations bypass the chunks")
	for range 2 * 99 {
		a.take(2)
	}
	require.Len(t, a.chunks, 50)

	a.reset()
	require.Same(t, &one[0], &a.take(2)[0], "memory is reused after reset")
	for range 100 {
		require.GreaterOrEqual(t, len(a.chunks), 1)
		a.reset()
	}
	require.Len(t, a.chunks, 1, "unused chunks are released")
}
