//go:build !race

package aggregate_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/aggregate"
)

func TestMergeDoesNotAllocate(t *testing.T) {
	type totals struct{ Count, Sum int64 }
	both := aggregate.All(
		aggregate.Into(func(s *totals) *int64 { return &s.Count }, aggregate.Count[int64]()),
		aggregate.Into(func(s *totals) *int64 { return &s.Sum }, aggregate.Sum(func(n int64) int64 { return n })))
	var merged totals
	require.Zero(t, testing.AllocsPerRun(100, func() { merged = both.Merge(totals{1, 10}, totals{2, 20}) }))
	require.Equal(t, totals{3, 30}, merged)
}
