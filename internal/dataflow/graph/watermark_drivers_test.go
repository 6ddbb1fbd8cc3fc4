package graph

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/store"
)

func TestOnlyWallClockTimersAreReported(t *testing.T) {
	require.False(t, (&Node{}).HasWallClockTimers())
	for kind, want := range map[string]bool{"value": false, "timer": false, "schedule": false, "wall-timer": true, "wall-schedule": true} {
		store := &store.Descriptor{Kind: store.Processing, Pieces: map[string]store.Piece{"x": {Kind: kind}}}
		require.Equal(t, want, (&Node{Store: store}).HasWallClockTimers(), kind)
	}
}
