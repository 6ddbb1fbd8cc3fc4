package client

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestArena(t *testing.T) {
	a := arena[int]{chunk: 8}
	one, two := a.take(2), a.take(2)
	one[0], one[1], two[0], two[1] = 1, 2, 3, 4
	require.Equal(t, []int{1, 2}, one, "nobody else has got it")
	require.Equal(t, 2, cap(one), "to append to it writes elsewhere")
	require.Len(t, a.take(100), 100)
	require.NotNil(t, a.take(0))
	require.Len(t, a.chunks, 1, "what is large stands alone")
	for range 2 * 99 {
		a.take(2)
	}
	require.Len(t, a.chunks, 50)

	a.reset()
	require.Same(t, &one[0], &a.take(2)[0], "it is used again")
	for range 100 {
		require.GreaterOrEqual(t, len(a.chunks), 1)
		a.reset()
	}
	require.Len(t, a.chunks, 1, "what is not needed any more is given back")
}
