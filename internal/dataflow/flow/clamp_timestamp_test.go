package flow

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClampKeepsTimestampsWithinHalfOfEachLimit(t *testing.T) {
	const now, none = 1_000_000, math.MaxInt64
	for _, c := range []struct {
		limits   Limits
		ms, want int64
	}{
		{Limits{Timed: true, Behind: 1000, Ahead: 100}, now - 500, now - 500},
		{Limits{Timed: true, Behind: 1000, Ahead: 100}, 0, now - 500},
		{Limits{Timed: true, Behind: 1000, Ahead: 100}, math.MaxInt64, now + 50},
		{Limits{Timed: true, Behind: none, Ahead: none}, math.MaxInt64, math.MaxInt64},
		{Limits{Timed: true, Behind: 9223372036854, Ahead: 100}, 0, 0},
		{Limits{Timed: true, Behind: none, Ahead: -30}, now, now - 30}, // narrowed for clock skew
		{Limits{Behind: 1000, Ahead: 100}, 0, 0},
	} {
		require.Equal(t, c.want, c.limits.Clamp(c.ms, now), "%+v", c)
	}
}
