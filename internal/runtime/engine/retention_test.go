package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/state"
)

// State is due once its task has been elsewhere for long enough without a break.
// Waiting for a turn to be opened is no absence.
func TestAbsences(t *testing.T) {
	a := absences{after: 2, looks: map[place]int{}}
	here, away := state.Range{Store: "counts", Partition: 0}, state.Range{Store: "counts", Partition: 1}
	look := func(mine ...place) []state.Range {
		set := map[place]bool{}
		for _, p := range mine {
			set[p] = true
		}
		return a.look([]state.Range{here, away}, set)
	}
	for range 5 {
		require.Empty(t, look(place{"counts", 0}, place{"counts", 1}))
	}
	require.Empty(t, look(place{"counts", 0}))
	require.Empty(t, look(place{"counts", 0}))
	require.Equal(t, []state.Range{away}, look(place{"counts", 0}))
	here.Leased = true
	require.Empty(t, look())
	require.Empty(t, look(place{"counts", 1}), "it came back")
	require.Empty(t, look())
	require.Empty(t, look())
	require.Equal(t, []state.Range{away}, look())
}
