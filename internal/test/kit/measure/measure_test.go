package measure

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMedian(t *testing.T) {
	half := func(n int) float64 { return float64(n) / 2 }
	require.Equal(t, 2.0, Median([]int{18, 2, 4}, half))
	require.Equal(t, 3.0, Median([]int{18, 2, 8, 4}, half))
	require.True(t, math.IsNaN(Median(nil, half)))
}

func TestQuantile(t *testing.T) {
	for share, want := range map[float64]int{0: 10, 0.25: 20, 0.5: 30, 0.99: 50, 1: 50} {
		require.Equal(t, want, Quantile([]int{10, 20, 30, 40, 50}, share), share)
	}
	require.Zero(t, Quantile([]int{}, 0.5))
}

func TestRepetitionsAlternateTheOrderOfSystems(t *testing.T) {
	require.Equal(t, []string{"a", "b", "b", "a", "a", "b"}, RunOrder([]string{"a", "b"}, 3))
}
