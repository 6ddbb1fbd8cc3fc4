package checkpoint

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFrontiersGolden(t *testing.T) {
	for text, frontiers := range map[string][]Frontier{
		// Format 1.
		"AoDZgASA2YAEgJ9JAAAAAAAAAAAAAAAAAAAAAAADAQZjb3VudHOAn0kDa2V5": nil,
		// Format 2.
		"AoDZgASA2YAEgJ9JAAAAAAAAAAAAAAAAAAAAAAADAgZjb3VudHOAn0kDa2V5Ai9mAA8AAAAAAAAAB7/PJIC6twM": {{7, 300_000, 3_900_000}},
	} {
		want := Meta{
			Partition: 4_200_000, Task: 4_200_000, Fired: 600_000, Partitions: 3,
			Stores: []StoreProgress{{"counts", 600_000, "key"}}, Frontiers: frontiers,
		}
		got, err := DecodeMeta(text)
		require.NoError(t, err)
		require.Equal(t, want, got)
		encoded, err := want.Encode()
		require.NoError(t, err)
		require.Equal(t, text, encoded)
	}
}

func TestMaxFrontiersFit(t *testing.T) {
	want := Meta{Partition: math.MinInt64, Task: math.MaxInt64, Fired: 1 << 62, Partitions: math.MaxInt32}
	for i := range uint64(MaxFrontiers) {
		want.Frontiers = append(want.Frontiers, Frontier{^i, math.MinInt64, math.MinInt64})
	}
	text, err := want.Encode()
	require.NoError(t, err)
	got, err := DecodeMeta(text)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestTruncatedFrontiersAreRejected(t *testing.T) {
	for n := 1; n < 10; n++ {
		text, err := Meta{Stores: []StoreProgress{{Store: frontiersEntry, After: string(make([]byte, n))}}}.Encode()
		require.NoError(t, err)
		_, err = DecodeMeta(text)
		require.ErrorContains(t, err, "cannot decode the window closing times")
	}
}
