package worker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// With fast user functions, the number of changed rows never forces an early commit.
func TestDirtyRowLimitShrinksOnlyForSlowFunctions(t *testing.T) {
	const interval, changed = 100 * time.Millisecond, 100_000
	p := pace{maxDirtyRows: initialDirtyRows}
	flush := func(commits int, each time.Duration) {
		for range commits {
			rows := min(p.maxDirtyRows, changed)
			p.observeFlush(rows, time.Duration(rows)*each, interval)
		}
	}
	flush(6, 2*time.Microsecond)
	require.Greater(t, p.maxDirtyRows, changed)

	flush(1, time.Millisecond)
	require.Equal(t, 100, p.maxDirtyRows, "the flush must fit in the commit interval")
	flush(1, 200*time.Millisecond)
	require.Equal(t, 1, p.maxDirtyRows)

	flush(7, 2*time.Microsecond)
	require.Greater(t, p.maxDirtyRows, changed)
}

// A topology that rarely changes a row gets large steps from the start.
func TestRecordBudgetGrowsWhenFewRowsChange(t *testing.T) {
	p := pace{maxDirtyRows: initialDirtyRows}
	require.Equal(t, initialDirtyRows, p.recordBudget(0), "no records have been processed yet")
	p.workDone = 100
	require.Equal(t, 8*initialDirtyRows, p.recordBudget(0))
	require.Equal(t, 8*(initialDirtyRows-10), p.recordBudget(10))
	require.Equal(t, 1, p.recordBudget(initialDirtyRows))
	p.workDone = 15
	require.Equal(t, 1, p.recordBudget(15), "every record changed a row")
}
