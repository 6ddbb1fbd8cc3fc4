package postgres

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

// The job and the database are killed and paused, and the database is restored from a backup.
func TestIntoIsExactlyOnceUnderFaults(t *testing.T) {
	kills, size := 3, int64(20_000)
	if tier.Thorough() {
		kills, size = 30, 1_000_000
	}
	r := newRig(t)
	for i := range kills {
		r.kill()
		switch i % 5 {
		case 0:
			require.NoError(t, r.server.Backup())
		case 1:
			require.NoError(t, r.server.Restore())
		case 2:
			r.pause()
		}
	}
	r.finish(size)

	rows, err := r.pool.Query(t.Context(), "SELECT key, start, n FROM windows")
	require.NoError(t, err)
	windows := map[windowed]int64{}
	for rows.Next() {
		var w windowed
		var n int64
		require.NoError(t, rows.Scan(&w.Key, &w.Start, &n))
		w.Start = w.Start.UTC()
		require.Zero(t, windows[w], "window %v is there twice", w)
		windows[w] = n
	}
	require.NoError(t, rows.Err())
	require.Equal(t, r.input.sums, r.sums())
	require.Equal(t, r.input.windows, windows)
}
