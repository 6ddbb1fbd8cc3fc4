package sleep

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBackoffDoublesUpToMaxUntilReset(t *testing.T) {
	b := Backoff{Min: 3, Max: 25}
	for range 2 {
		for _, want := range []time.Duration{3, 6, 12, 24, 25, 25} {
			require.Equal(t, want, b.Next())
		}
		b.Reset()
	}
}

func TestWaitEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	b := Backoff{Min: time.Hour, Max: time.Hour}
	require.ErrorIs(t, b.Wait(ctx), context.Canceled)
}

func TestDoubledAtItsBounds(t *testing.T) {
	require.Equal(t, time.Duration(math.MaxInt64), Doubled(3, math.MaxInt, math.MaxInt64), "overflow")
	require.Equal(t, time.Duration(3), Doubled(3, -1, 10))
	require.Equal(t, time.Duration(10), Doubled(11, 0, 10))
	require.Zero(t, Doubled(0, math.MaxInt, 10))
}
