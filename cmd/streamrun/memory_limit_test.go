package main

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/settings"
)

func TestShareMemory(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	log := slog.New(slog.DiscardHandler)
	each := func(given string, container int64, count int) string {
		v := settings.Values{}
		if given != "" {
			require.NoError(t, v.Set("memory-limit", given, "a flag"))
		}
		shareMemory(v, count, func() (int64, string) { return container, "memory.max" }, log)
		return v["memory-limit"].Text
	}
	require.Equal(t, "300000000", each("", 1_000_000_000, 3))
	require.Equal(t, "16777216", each("", 1_000_000, 3))
	require.Empty(t, each("", 1_000_000_000, 1), "a single instance reads the container limit itself")
	require.Empty(t, each("", 0, 3), "the container has no limit")
	require.Equal(t, "64MiB", each("64MiB", 1_000_000_000, 3))
	t.Setenv("GOMEMLIMIT", "1GiB")
	require.Empty(t, each("", 1_000_000_000, 3))
}
