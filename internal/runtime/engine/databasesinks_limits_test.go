package engine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDatabaseCommitHasASixteenthOfTheMemoryLimitUpTo64MiB(t *testing.T) {
	for limitMiB, wantMiB := range map[int64]int64{1008: 63, 1024: 64, 1040: 64} {
		e := &Engine{memory: divideMemory(limitMiB<<20, 100, limitMiB<<20, true)}
		require.Equal(t, wantMiB<<20, e.databaseCommitBytes())
	}
}
