package amazon

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGroupIDIsValidForEveryKey(t *testing.T) {
	require.Equal(t, "order-1", groupID([]byte("order-1"), 3))
	require.Equal(t, "weir-partition-3", groupID(nil, 3))
	for _, key := range []string{"a b", "é", strings.Repeat("k", 129)} {
		require.Regexp(t, "^weir-sha256-[0-9a-f]{64}$", groupID([]byte(key), 3))
	}
}

func TestRequestsRespectTheLimits(t *testing.T) {
	entries := slices.Concat(slices.Repeat([]Entry[string]{{Size: 1}}, 12),
		[]Entry[string]{{Size: 1 << 20}, {Size: 128 << 10}, {Size: 128 << 10}, {Size: 1}})
	var lengths []int
	for _, batch := range requests(entries, MaxRequestBytes) {
		lengths = append(lengths, len(batch))
	}
	require.Equal(t, []int{10, 2, 1, 2, 1}, lengths)
}
