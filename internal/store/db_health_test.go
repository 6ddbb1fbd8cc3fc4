package store

import (
	"bytes"
	"log/slog"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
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
func TestStallThatNeverEndsPreventsClosingPebble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, release := newHealth("state", "pebble", nil, nil), make(chan struct{})
		defer close(release)
		require.Error(t, h.flush(func() (<-chan struct{}, error) {
			h.fail(&Failure{Err: errDirMissing})
			<-release
			return release, nil
		}))
		require.False(t, h.drain())
	})
}

// With all memtables in use, an ingestion waits for their flush, and later commits wait for the ingestion. Pebble reports no write stall.
func TestCloseReturnsIfTheDiskFailsDuringAnIngestion(t *testing.T) {
	full := make(chan struct{})
	fault := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
			<-full
			return syscall.ENOSPC
		}
		return nil
	})}
	db, err := Open(Options{Dir: "state", FS: errorfs.Wrap(vfs.NewMem(), fault), Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	p, other, rows := lease(t, db, "table"), lease(t, db, "other"), []Change{{Key: "k", Value: []byte("v")}}
	table, err := db.writeTable(func(w tableWriter) error { return w.Set(p.key(rowKind, "k"), nil) })
	require.NoError(t, err)
	fault.On()
	for range 3 {
		require.NoError(t, p.Restore(rows, Position{}, false))
		_, err := pebbleOf(db).AsyncFlush()
		require.NoError(t, err)
	}
	require.NoError(t, p.Restore(rows, Position{}, false))
	results := make(chan error)
	go func() { results <- p.ingest([]string{table}) }()
	for pebbleOf(db).Metrics().MemTable.Count < 5 {
		runtime.Gosched()
	}
	db.health.mu.Lock()
	go func() { results <- other.Restore(rows, Position{}, false) }()
	for before := db.health.committing; db.health.committing == before; {
		db.health.changed.Wait()
	}
	db.health.mu.Unlock()
	close(full)
	require.ErrorIs(t, <-results, syscall.ENOSPC)
	require.ErrorIs(t, <-results, syscall.ENOSPC)
	require.NoError(t, db.Close())
	require.True(t, db.health.ended, "Pebble was not closed")
}
