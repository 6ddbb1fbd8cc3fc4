package state

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// A large disk with a low percentage but many bytes free causes no warning until 1% is left.
func TestLowDiskSpaceWarning(t *testing.T) {
	for name, c := range map[string]struct {
		info  pebble.LowDiskSpaceInfo
		warns bool
	}{
		"little":                   {pebble.LowDiskSpaceInfo{AvailBytes: 1 << 30, TotalBytes: 20 << 30, PercentThreshold: 5}, true},
		"large disk at 10 percent": {pebble.LowDiskSpaceInfo{AvailBytes: 25 << 30, TotalBytes: 250 << 30, PercentThreshold: 10}, false},
		"large disk at 1 percent":  {pebble.LowDiskSpaceInfo{AvailBytes: 90 << 30, TotalBytes: 9000 << 30, PercentThreshold: 1}, true},
	} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			h := newHealth("d", "d", vfs.NewMem(), slog.New(slog.NewTextHandler(&log, nil)))
			listener(h).LowDiskSpace(c.info)
			require.Equal(t, c.warns, log.Len() > 0, log.String())
		})
	}
}

// Pebble's Close would wait forever for the lock that the stalled call holds.
func TestFlushInAWriteStallPreventsClosingPebble(t *testing.T) {
	h, release := newHealth("state", "pebble", nil, nil), make(chan struct{})
	defer close(release)
	require.Error(t, h.flush(func() (<-chan struct{}, error) {
		h.setStalled(true)
		h.fail(&Failure{Err: errDirMissing})
		<-release
		return release, nil
	}))
	require.False(t, h.drain())
}
