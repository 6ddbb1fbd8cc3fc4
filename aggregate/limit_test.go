package aggregate_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/aggregate"
)

func identity(n int64) int64 { return n }

func addAll[A any](g aggregate.Aggregate[int64, A], values ...int64) (a A) {
	for _, v := range values {
		a = g.Add(a, v, 0)
	}
	return a
}

func testLoweredLimit[A any](t *testing.T, before, after aggregate.Aggregate[int64, A]) {
	stored := addAll(before, 10, 40, 30, 20, 50)
	for _, v := range []int64{5, 35, 45, 55} {
		want := addAll(after, 10, 40, 30, 20, 50, v)
		require.Equal(t, want, after.Join(stored, addAll(after, v)))
		require.Equal(t, want, after.Add(stored, v, 0))
		require.Equal(t, addAll(after, v, 10, 40, 30, 20, 50), after.Join(addAll(after, v), stored))
	}
	require.Equal(t, addAll(after, 10, 40, 30, 20, 50), after.Join(stored, addAll(after)))
}

func TestTopAfterLoweringLimit(t *testing.T) {
	testLoweredLimit(t, aggregate.Top(4, identity, identity), aggregate.Top(2, identity, identity))
}

func TestCollectAfterLoweringLimit(t *testing.T) {
	testLoweredLimit(t, aggregate.Collect(4, identity), aggregate.Collect(2, identity))
}
