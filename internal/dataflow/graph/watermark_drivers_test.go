package graph

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/state"
)

func TestOnlyWallClockTimersAreReported(t *testing.T) {
	require.False(t, (&Node{}).HasWallClockTimers())
	for kind, want := range map[string]bool{"value": false, "timer": false, "schedule": false, "wall-timer": true, "wall-schedule": true} {
		store := &state.Descriptor{Kind: state.Processing, Pieces: map[string]state.Piece{"x": {Kind: kind}}}
		require.Equal(t, want, (&Node{Store: store}).HasWallClockTimers(), kind)
	}
}
