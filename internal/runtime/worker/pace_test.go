package worker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Commits come at their interval as long as no function takes long for a row, however many rows an interval changes.
func TestRowsOfACommitAreBoundedBySlowFunctionsOnly(t *testing.T) {
	const interval, changed = 100 * time.Millisecond, 100_000
	p := pace{rows: firstRows}
	flush := func(commits int, each time.Duration) {
		for range commits {
			rows := min(p.rows, changed)
			p.flushed(rows, time.Duration(rows)*each, interval)
		}
	}
	flush(6, 2*time.Microsecond)
	require.Greater(t, p.rows, changed)

	flush(1, time.Millisecond)
	require.Equal(t, 100, p.rows, "as many as fit into the interval")
	flush(1, 200*time.Millisecond)
	require.Equal(t, 1, p.rows)

	flush(7, 2*time.Microsecond)
	require.Greater(t, p.rows, changed)
}

// A topology without state, or one whose records seldom change a row, works in steps of many records from the start.
func TestRoomWhereFewRowsChange(t *testing.T) {
	p := pace{rows: firstRows}
	require.Equal(t, firstRows, p.room(0), "nothing is known of the first records")
	p.did = 100
	require.Equal(t, 8*firstRows, p.room(0))
	require.Equal(t, 8*(firstRows-10), p.room(10))
	require.Equal(t, 1, p.room(firstRows))
	p.did = 15
	require.Equal(t, 1, p.room(15), "each of them changed one")
}
