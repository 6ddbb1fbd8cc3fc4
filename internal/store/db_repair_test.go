package store

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// A logBuffer collects log output. It is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *logBuffer) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("disk is nearly full")) { // depends on the machine
		return len(b), nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

func (s *logBuffer) lines() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Split(strings.TrimSpace(s.text.String()), "\n")
}

func (s *logBuffer) options(dir string) Options {
	return Options{Dir: dir, MemoryLimit: 4 << 20, Logger: slog.New(slog.NewTextHandler(s, nil))}
}

// put writes rows of one partition into a new sstable and returns its path.
func put(t *testing.T, db *DB, store string, partition int32) (file string) {
	t.Helper()
	p, err := db.Lease(Descriptor{Name: store, Kind: "key-value"}, partition)
	require.NoError(t, err)
	defer p.Release()
	require.NoError(t, db.Checkpoint())
	before := tables(t, db.dir)
	b := p.newBatch()
	for i := range 1000 {
		require.NoError(t, b.set(rowKind, fmt.Sprint(i), []byte("row")))
	}
	require.NoError(t, b.commit(&Position{Offset: 1000}))
	require.NoError(t, db.Checkpoint())
	for _, f := range tables(t, db.dir) {
		if !slices.Contains(before, f) {
			return f
		}
	}
	t.Fatal("no table was written")
	return ""
}

func tables(t *testing.T, dir string) []string {
	t.Helper()
	list, err := filepath.Glob(filepath.Join(dir, "pebble", "*.sst"))
	require.NoError(t, err)
	return list
}

// corruptFile flips bits in the first half of a file.
func corruptFile(t *testing.T, file string) {
	t.Helper()
	b, err := os.ReadFile(file)
	require.NoError(t, err)
	for i := range b[:len(b)/2] {
		b[i] ^= 0x55
	}
	require.NoError(t, os.WriteFile(file, b, 0o600))
}

// rows counts the rows of a partition, and returns its position.
func rows(t *testing.T, db *DB, store string, partition int32) (n int, pos int64, err error) {
	t.Helper()
	p, err := db.Lease(Descriptor{Name: store, Kind: "key-value"}, partition)
	require.NoError(t, err)
	defer p.Release()
	at, _, perr := p.Position()
	if err := p.Rows(func(_, _ []byte) error { n++; return nil }); err != nil {
		return n, at.Offset, err
	}
	return n, at.Offset, perr
}

//weir:race
func TestMendDiscardsOnlyCorruptPartitions(t *testing.T) {
	dir, logs := t.TempDir(), &logBuffer{}
	db, err := Open(logs.options(dir))
	require.NoError(t, err)
	put(t, db, "a", 0)
	file := put(t, db, "a", 1)
	put(t, db, "b", 0)
	require.NoError(t, db.Close())
	corruptFile(t, file)

	db, err = Open(logs.options(dir))
	require.NoError(t, err)
	n, pos, err := rows(t, db, "a", 0)
	require.NoError(t, err)
	require.Equal(t, []int64{1000, 1000}, []int64{int64(n), pos})
	_, _, err = rows(t, db, "a", 1)
	var failed *Error
	require.ErrorAs(t, err, &failed)
	require.Equal(t, "a", failed.Store)
	<-db.Failed()
	require.True(t, db.Failure().Damaged)
	require.Equal(t, file, db.Failure().Path)
	require.ErrorContains(t, db.Failure(), "state directory "+dir+": corrupt file: "+file)

	require.NoError(t, db.Mend(false))
	require.Nil(t, db.Failure())
	require.Len(t, logs.lines(), 1)
	require.Contains(t, logs.lines()[0], "discarding corrupt local state")
	require.Contains(t, logs.lines()[0], "store=a partition=[1] path="+file+" cause=")
	for _, want := range []Range{{Store: "a", Partition: 0}, {Store: "b", Partition: 0}} {
		n, pos, err := rows(t, db, want.Store, want.Partition)
		require.NoError(t, err)
		require.Equal(t, []int64{1000, 1000}, []int64{int64(n), pos}, want.Store)
	}
	n, pos, err = rows(t, db, "a", 1)
	require.NoError(t, err)
	require.Zero(t, n)
	require.Zero(t, pos)
	put(t, db, "a", 1)
	require.NoError(t, db.Close())

	db, err = Open(logs.options(dir))
	require.NoError(t, err)
	n, _, err = rows(t, db, "a", 1)
	require.NoError(t, err)
	require.Equal(t, 1000, n)
	require.NoError(t, db.Close())
}

//weir:race
func TestOpenReplacesCorruptDatabaseIfOwned(t *testing.T) {
	one := func(t *testing.T, dir, pattern string) string {
		files, err := filepath.Glob(filepath.Join(dir, "pebble", pattern))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		return files[len(files)-1]
	}
	for name, fault := range map[string]func(t *testing.T, dir string) error{
		"missing sstable":   func(t *testing.T, dir string) error { return os.Remove(one(t, dir, "*.sst")) },
		"truncated sstable": func(t *testing.T, dir string) error { return os.Truncate(one(t, dir, "*.sst"), 100) },
		"no manifest":       func(t *testing.T, dir string) error { return os.Remove(one(t, dir, "MANIFEST*")) },
		"an empty manifest": func(t *testing.T, dir string) error { return os.Truncate(one(t, dir, "MANIFEST*"), 0) },
		"corrupt manifest":  func(t *testing.T, dir string) error { corruptFile(t, one(t, dir, "MANIFEST*")); return nil },
		"corrupt options":   func(t *testing.T, dir string) error { corruptFile(t, one(t, dir, "OPTIONS*")); return nil },
		"no format":         func(t *testing.T, dir string) error { return os.Remove(one(t, dir, "marker.format*")) },
	} {
		t.Run(name, func(t *testing.T) {
			dir, logs := t.TempDir(), &logBuffer{}
			db, err := Open(logs.options(dir))
			require.NoError(t, err)
			put(t, db, "a", 0)
			require.NoError(t, db.Close())
			users := filepath.Join(dir, "pebble", "notes.txt")
			require.NoError(t, os.WriteFile(users, nil, 0o600))
			require.NoError(t, fault(t, dir))

			o := logs.options(dir)
			_, err = Open(o)
			require.ErrorContains(t, err, "state directory "+dir+": cannot open the database: ", "Owned is not set")
			o.Owned = true
			db, err = Open(o)
			require.NoError(t, err)
			require.Contains(t, logs.lines()[len(logs.lines())-1], "discarding corrupt local state")
			n, pos, err := rows(t, db, "a", 0)
			require.NoError(t, err)
			require.Zero(t, n)
			require.Zero(t, pos)
			require.FileExists(t, users)
			require.NoError(t, db.Close())
		})
	}
}

// A database written by a newer version or by another program is never deleted.
//
//weir:race
func TestOpenKeepsForeignDatabase(t *testing.T) {
	for _, name := range []string{"CURRENT", "marker.format-version.000099.999"} {
		dir, logs := t.TempDir(), &logBuffer{}
		db, err := Open(logs.options(dir))
		require.NoError(t, err)
		table := put(t, db, "a", 0)
		require.NoError(t, db.Close())
		require.NoError(t, os.WriteFile(filepath.Join(dir, "pebble", name), nil, 0o600))
		if name == "CURRENT" {
			require.NoError(t, os.Truncate(table, 0))
		}
		o := logs.options(dir)
		o.Owned = true
		_, err = Open(o)
		require.Error(t, err)
		require.FileExists(t, table)
	}
}

// The disk fills up during a write stall. The write fails instead of blocking, Close leaves no goroutine behind, and the database
// reopens intact once there is space.
//
//weir:race
func TestDiskFull(t *testing.T) {
	for file, kind := range map[string]errorfs.OpKind{".sst": errorfs.OpCreate, "MANIFEST": errorfs.OpFileWrite} {
		t.Run(file, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { fillDisk(t, file, kind) }) })
	}
}

func fillDisk(t *testing.T, file string, kind errorfs.OpKind) {
	disk, full, logs := vfs.NewMem(), make(chan struct{}), &logBuffer{}
	o := logs.options("state")
	var filling atomic.Bool
	o.FS = errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if filling.Load() && op.Kind == kind && strings.Contains(op.Path, file) {
			<-full
			return &os.PathError{Op: "write", Path: op.Path, Err: syscall.ENOSPC}
		}
		return nil
	}))
	db, err := Open(o)
	require.NoError(t, err)
	p, err := db.Lease(Descriptor{Name: "a", Kind: "key-value"}, 0)
	require.NoError(t, err)
	write := func(i int64) error {
		b := p.newBatch()
		require.NoError(t, b.set(rowKind, fmt.Sprint(i), make([]byte, 100<<10)))
		return b.commit(&Position{Offset: i})
	}
	require.NoError(t, write(1))
	require.NoError(t, db.Checkpoint())
	filling.Store(true)
	ended := make(chan error)
	go func() {
		for i := int64(2); ; i++ {
			if err := write(i); err != nil {
				ended <- err
				return
			}
		}
	}()
	synctest.Wait()
	close(full)
	err = <-ended
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorContains(t, err, ": write state/pebble/")
	require.ErrorContains(t, err, ": no space left on device: the disk is full: free some space, then restart the application")
	require.False(t, db.Failure().Damaged)
	require.ErrorIs(t, db.Checkpoint(), syscall.ENOSPC)
	require.NoError(t, db.Close())
	require.Equal(t, []string{""}, logs.lines(), "logging the error is left to the caller")

	o.FS = disk
	db, err = Open(o)
	require.NoError(t, err)
	n, pos, err := rows(t, db, "a", 0)
	require.NoError(t, err)
	require.Equal(t, []int64{1, 1}, []int64{int64(n), pos})
	require.NoError(t, db.Close())
}

//weir:race
func TestDirectoryIsDeleted(t *testing.T) {
	dir, logs := t.TempDir(), &logBuffer{}
	db, err := Open(logs.options(dir))
	require.NoError(t, err)
	put(t, db, "a", 0)
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "pebble")))
	db.Look()
	require.ErrorContains(t, db.Checkpoint(), "state directory "+dir+": "+filepath.Join(dir, "pebble")+
		": the database directory no longer exists: it was deleted or its disk was unmounted")
	require.False(t, db.Failure().Damaged)
	require.NoError(t, db.Close())
	require.Equal(t, []string{""}, logs.lines())
}

// A slow disk causes a warning. A hung disk fails the database and unblocks callers.
//
//weir:race
func TestHungDiskFailsDatabase(t *testing.T) {
	logs := &logBuffer{}
	o := logs.options("state")
	hung := make(chan struct{})
	defer close(hung)
	var hangs atomic.Bool
	o.FS = errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if hangs.Load() && op.Kind == errorfs.OpFileWrite {
			<-hung
		}
		return nil
	}))
	db, err := Open(o)
	require.NoError(t, err)
	p, err := db.Lease(Descriptor{Name: "a", Kind: "key-value"}, 0)
	require.NoError(t, err)
	require.NoError(t, p.newBatch().commit(&Position{Offset: 1}))
	hangs.Store(true)
	ended := make(chan error)
	go func() { ended <- db.Checkpoint() }()
	for _, took := range []time.Duration{10 * time.Second, 12 * time.Second, 60 * time.Second} { // simulated health checks
		db.health.onSlowDisk(vfs.DiskSlowInfo{Path: "state/pebble/000007.sst", OpType: vfs.OpTypeWrite, Duration: took})
	}
	require.EqualError(t, <-ended, "state directory state: state/pebble/000007.sst: the disk has not responded for 1m0s: "+
		`the application resumes from the last commit; do one of these:
  - check the disk, then restart the application
  - use another directory, then restart the application`)
	require.NoError(t, db.Close())
	require.Len(t, logs.lines(), 1)
	require.Contains(t, logs.lines()[0], `msg="state directory disk is not responding" path=state/pebble/000007.sst operation=write for=10s`)
}

// A Pebble call abandoned after a failure may start after the database is closed, and then panics.
//
//weir:race
func TestPebblePanicAfterFailureIsRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // waits for all goroutines
		h := newHealth("d", "d", vfs.NewMem(), slog.New(slog.DiscardHandler))
		begin := make(chan struct{})
		go h.fail(&Failure{Err: syscall.EIO})
		require.ErrorIs(t, h.run(func() error {
			<-begin
			panic(pebble.ErrClosed)
		}), syscall.EIO)
		close(begin)
	})
}
