package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/store"
)

// State expires only after its task has been continuously unassigned. A task that is assigned but not open yet keeps
// its state.
func TestUnassignedStateExpires(t *testing.T) {
	a := retentionTracker{after: 2, ticks: map[storePartition]int{}}
	here, away := store.Range{Store: "counts", Partition: 0}, store.Range{Store: "counts", Partition: 1}
	tick := func(assigned ...storePartition) []store.Range {
		set := map[storePartition]bool{}
		for _, p := range assigned {
			set[p] = true
		}
		return a.tick([]store.Range{here, away}, set)
	}
	for range 5 {
		require.Empty(t, tick(storePartition{"counts", 0}, storePartition{"counts", 1}))
	}
	require.Empty(t, tick(storePartition{"counts", 0}))
	require.Empty(t, tick(storePartition{"counts", 0}))
	require.Equal(t, []store.Range{away}, tick(storePartition{"counts", 0}))
	here.Leased = true
	require.Empty(t, tick())
	require.Empty(t, tick(storePartition{"counts", 1}), "the task was assigned again")
	require.Empty(t, tick())
	require.Empty(t, tick())
	require.Equal(t, []store.Range{away}, tick())
}
