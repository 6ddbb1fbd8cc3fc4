package store

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
)

// A blockingFS blocks compaction writes until held is closed.
type blockingFS struct {
	vfs.FS
	began, held chan struct{}
	once        sync.Once
	writes      atomic.Int64 // compaction writes only
	reads       atomic.Int64
}

func (f *blockingFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	return blockingFile{file, f}, nil
}

func (f blockingFile) ReadAt(b []byte, at int64) (int, error) {
	f.fs.reads.Add(1)
	return f.File.ReadAt(b, at)
}

func (f *blockingFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(name, c)
	if err != nil || c != compactionCategory {
		return file, err
	}
	return blockingFile{file, f}, nil
}

type blockingFile struct {
	vfs.File
	fs *blockingFS
}

func (f blockingFile) Write(b []byte) (int, error) {
	f.fs.once.Do(func() { close(f.fs.began) })
	<-f.fs.held
	f.fs.writes.Add(1)
	return f.File.Write(b)
}

// Closing the database during a large compaction cancels the compaction and loses no data.
func TestCloseCancelsCompactions(t *testing.T) {
	tier.Integration(t, "writes large sstables")
	fs := &blockingFS{FS: vfs.NewMem(), began: make(chan struct{}), held: make(chan struct{})}
	open := func() (*DB, *KeyValue[int64]) {
		db, err := Open(Options{Dir: "state", FS: fs, MemoryLimit: 1 << 20, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		s, err := OpenKeyValue(lease(t, db, "key-value"), discardLog{}, serde.Int64)
		require.NoError(t, err)
		return db, s
	}
	db, s := open()
	rows, commits := 0, int64(0)
	for compacting := false; !compacting; {
		for range 10_000 {
			r, _, err := s.Upsert(fmt.Appendf(nil, "%d of many", rows*7919%1_000_003))
			require.NoError(t, err)
			r.Value = int64(rows)
			s.Touch(r)
			rows++
		}
		commits++
		require.NoError(t, s.Flush(commits, nil))
		s.Committed(commits, Position{Offset: int64(rows)})
		_, err := s.WriteBehind(commits, rows)
		require.NoError(t, err)
		require.NoError(t, db.Checkpoint())
		select {
		case <-fs.began:
			compacting = true
		default:
		}
		require.Less(t, rows, 1_000_000, "nothing was compacted")
	}
	closed := make(chan error)
	go func() { closed <- db.Close() }()
	require.Eventually(t, func() bool { return db.health.closing.Load() }, time.Minute, time.Millisecond)
	reads := fs.reads.Load()
	close(fs.held)
	require.NoError(t, <-closed)
	require.LessOrEqual(t, fs.reads.Load()-reads, int64(8))
	require.LessOrEqual(t, fs.writes.Load(), int64(8), "each compaction stops after its current write")

	db, s = open()
	for i := range rows {
		r, err := s.Get(fmt.Appendf(nil, "%d of many", i*7919%1_000_003))
		require.NoError(t, err)
		require.EqualValues(t, i, r.Value)
	}
	require.NoError(t, db.Close())
}
