package state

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

// A sayer is a log that a test reads while others write it.
type sayer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *sayer) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

func (s *sayer) lines() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Split(strings.TrimSpace(s.text.String()), "\n")
}

func (s *sayer) options(dir string) Options {
	return Options{Dir: dir, MemoryLimit: 4 << 20, Logger: slog.New(slog.NewTextHandler(s, nil))}
}

// put writes rows of one partition, which then have a table of their own, and returns its file.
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

// damage changes bytes of a file.
func damage(t *testing.T, file string) {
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
func TestOnlyWhatIsDamagedIsThrownAway(t *testing.T) {
	dir, said := t.TempDir(), &sayer{}
	db, err := Open(said.options(dir))
	require.NoError(t, err)
	put(t, db, "a", 0)
	file := put(t, db, "a", 1)
	put(t, db, "b", 0)
	require.NoError(t, db.Close())
	damage(t, file)

	db, err = Open(said.options(dir))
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
	require.ErrorContains(t, db.Failure(), "state directory "+dir+": a file is damaged: "+file)

	require.NoError(t, db.Mend(false))
	require.Nil(t, db.Failure())
	require.Len(t, said.lines(), 1)
	require.Contains(t, said.lines()[0], "thrown away")
	require.Contains(t, said.lines()[0], "store=a partition=[1] path="+file+" cause=")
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

	db, err = Open(said.options(dir))
	require.NoError(t, err)
	n, _, err = rows(t, db, "a", 1)
	require.NoError(t, err)
	require.Equal(t, 1000, n)
	require.NoError(t, db.Close())
}

//weir:race
func TestDatabaseThatCannotBeOpened(t *testing.T) {
	one := func(t *testing.T, dir, pattern string) string {
		files, err := filepath.Glob(filepath.Join(dir, "pebble", pattern))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		return files[len(files)-1]
	}
	for name, harm := range map[string]func(t *testing.T, dir string) error{
		"a table is gone":   func(t *testing.T, dir string) error { return os.Remove(one(t, dir, "*.sst")) },
		"a table is short":  func(t *testing.T, dir string) error { return os.Truncate(one(t, dir, "*.sst"), 100) },
		"no manifest":       func(t *testing.T, dir string) error { return os.Remove(one(t, dir, "MANIFEST*")) },
		"an empty manifest": func(t *testing.T, dir string) error { return os.Truncate(one(t, dir, "MANIFEST*"), 0) },
		"a wrong manifest":  func(t *testing.T, dir string) error { damage(t, one(t, dir, "MANIFEST*")); return nil },
		"wrong options":     func(t *testing.T, dir string) error { damage(t, one(t, dir, "OPTIONS*")); return nil },
		"no format":         func(t *testing.T, dir string) error { return os.Remove(one(t, dir, "marker.format*")) },
	} {
		t.Run(name, func(t *testing.T) {
			dir, said := t.TempDir(), &sayer{}
			db, err := Open(said.options(dir))
			require.NoError(t, err)
			put(t, db, "a", 0)
			require.NoError(t, db.Close())
			users := filepath.Join(dir, "pebble", "notes.txt")
			require.NoError(t, os.WriteFile(users, nil, 0o600))
			require.NoError(t, harm(t, dir))

			o := said.options(dir)
			_, err = Open(o)
			require.ErrorContains(t, err, "state directory "+dir+": cannot open the database: ", "whose it is, is not known")
			o.Owned = true
			db, err = Open(o)
			require.NoError(t, err)
			require.Contains(t, said.lines()[len(said.lines())-1], "thrown away")
			n, pos, err := rows(t, db, "a", 0)
			require.NoError(t, err)
			require.Zero(t, n)
			require.Zero(t, pos)
			require.FileExists(t, users)
			require.NoError(t, db.Close())
		})
	}
}

// A later version's database, and one that Weir has not made, are nobody's to delete.
//
//weir:race
func TestDatabasesOfOthersStay(t *testing.T) {
	for _, name := range []string{"CURRENT", "marker.format-version.000099.999"} {
		dir, said := t.TempDir(), &sayer{}
		db, err := Open(said.options(dir))
		require.NoError(t, err)
		table := put(t, db, "a", 0)
		require.NoError(t, db.Close())
		require.NoError(t, os.WriteFile(filepath.Join(dir, "pebble", name), nil, 0o600))
		if name == "CURRENT" {
			require.NoError(t, os.Truncate(table, 0))
		}
		o := said.options(dir)
		o.Owned = true
		_, err = Open(o)
		require.Error(t, err)
		require.FileExists(t, table)
	}
}

// The disk is full while a batch waits for memtables to be flushed: it does not wait for ever, nothing is damaged, and with
// room the database goes on.
//
//weir:race
func TestDiskFull(t *testing.T) {
	disk, full, said := vfs.NewMem(), make(chan struct{}), &sayer{}
	o := said.options("state")
	var filling atomic.Bool
	o.FS = errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if filling.Load() && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
			<-full
			return &os.PathError{Op: "create", Path: op.Path, Err: syscall.ENOSPC}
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
	db.health.mu.Lock()
	for !db.health.stalled {
		db.health.changed.Wait()
	}
	db.health.mu.Unlock()
	close(full)
	err = <-ended
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorContains(t, err, ": create state/pebble/")
	require.ErrorContains(t, err, ": no space left on device: the disk is full: make room, and start the app again")
	require.False(t, db.Failure().Damaged)
	require.ErrorIs(t, db.Checkpoint(), syscall.ENOSPC)
	require.NoError(t, db.Close())
	require.Equal(t, []string{""}, said.lines(), "who gets the error says it")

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
	dir, said := t.TempDir(), &sayer{}
	db, err := Open(said.options(dir))
	require.NoError(t, err)
	put(t, db, "a", 0)
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "pebble")))
	db.Look()
	require.ErrorContains(t, db.Checkpoint(), "state directory "+dir+": "+filepath.Join(dir, "pebble")+
		": the database's folder does not exist any more: was it deleted, or its disk taken away?")
	require.False(t, db.Failure().Damaged)
	require.NoError(t, db.Close())
	require.Equal(t, []string{""}, said.lines())
}

// A disk that answers late is spoken of; one that does not answer fails, and nobody waits for it.
//
//weir:race
func TestDiskThatHangs(t *testing.T) {
	said := &sayer{}
	o := said.options("state")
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
	for _, took := range []time.Duration{10 * time.Second, 12 * time.Second, 60 * time.Second} { // as the file system tells it
		db.health.slow(vfs.DiskSlowInfo{Path: "state/pebble/000007.sst", OpType: vfs.OpTypeWrite, Duration: took})
	}
	require.EqualError(t, <-ended, "state directory state: state/pebble/000007.sst: the disk has not answered for 1m0s: look after the disk, "+
		"or choose another directory, and start the app again: it goes on from the last commit")
	require.NoError(t, db.Close())
	require.Len(t, said.lines(), 1)
	require.Contains(t, said.lines()[0], `msg="the disk of the state directory does not answer" `+
		`path=state/pebble/000007.sst operation=write for=10s`)
}

// After a failure nobody waits for what Pebble was asked to do. If that begins when the database is closed, Pebble panics.
//
//weir:race
func TestCallThatBeginsAfterFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // which ends when all goroutines have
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
