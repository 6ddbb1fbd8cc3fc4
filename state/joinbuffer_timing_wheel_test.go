package state

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWheelReleasesMemoryAfterBurst(t *testing.T) {
	w, taken := newWheel[int64](1000), 0
	for ms := range int64(10_000) {
		rows := 1
		if ms < 2000 {
			rows = 100
		}
		for range rows {
			w.add(&Row[int64]{Last: ms}, nil)
		}
		taken += w.take(ms-1000, func(e wheelEntry[int64]) { require.LessOrEqual(t, e.due, ms-1000) })
	}
	require.Equal(t, 2000*100+7000, taken)
	require.Equal(t, 1000, w.n)
	capacity := cap(w.spare)
	for _, s := range w.slots {
		capacity += cap(s.rows)
	}
	require.Less(t, capacity, 5000)
}
