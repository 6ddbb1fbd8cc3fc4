package state

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// TestNearlyFull tells of a disk that has little space left, and not of a large
// one that has plenty, though it is a small part of it.
func TestNearlyFull(t *testing.T) {
	for name, c := range map[string]struct {
		info pebble.LowDiskSpaceInfo
		said bool
	}{
		"little":          {pebble.LowDiskSpaceInfo{AvailBytes: 1 << 30, TotalBytes: 20 << 30, PercentThreshold: 5}, true},
		"a tenth of much": {pebble.LowDiskSpaceInfo{AvailBytes: 25 << 30, TotalBytes: 250 << 30, PercentThreshold: 10}, false},
		"a hundredth":     {pebble.LowDiskSpaceInfo{AvailBytes: 90 << 30, TotalBytes: 9000 << 30, PercentThreshold: 1}, true},
	} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			h := newHealth("d", "d", vfs.NewMem(), slog.New(slog.NewTextHandler(&log, nil)))
			listener(h).LowDiskSpace(c.info)
			require.Equal(t, c.said, log.Len() > 0, log.String())
		})
	}
}
