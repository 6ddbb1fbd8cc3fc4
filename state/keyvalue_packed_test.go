package state

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/tier"
	"github.com/weirstream/weir/serde"
)

// TestPackedAgainstMap takes many rows of all sizes in and out.
func TestPackedAgainstMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	p, want := newPacked(pageBytes), map[string]string{}
	for n := range 200_000 {
		key := fmt.Sprint("key", r.IntN(20_000))
		at, slot := p.find([]byte(key))
		row, had := want[key]
		require.Equal(t, had, slot != nil, key)
		if slot != nil {
			_, got := split(slot)
			require.Equal(t, row, string(got))
			if p.remove(at); r.IntN(2) == 0 {
				delete(want, key)
				continue
			}
		}
		size := r.IntN(60)
		if r.IntN(100) == 0 {
			size = r.IntN(5000)
		}
		row = fmt.Sprintf("%-*d", size, n)
		if want[key] = row; !p.put(key, []byte(row), 0, 0) {
			require.Greater(t, slotSize(key, []byte(row)), slotSizes[classes-1])
			delete(want, key)
		}
	}
	rows := 0
	for n := range p.all {
		p.each(n, func(at spot, b []byte) {
			key, row := split(b)
			require.Equal(t, want[string(key)], string(row))
			found, slot := p.find(key)
			require.NotNil(t, slot)
			require.Equal(t, at, found)
			rows++
		})
	}
	require.Len(t, want, rows)
}

// TestPackedRows counts many keys in little memory, so that rows go back and forth between the cache, pages, the file and Pebble.
func TestPackedRows(t *testing.T) {
	tier.Integration(t, "takes about ten CPU-seconds")
	for name, c := range map[string]struct {
		keys   int
		onDisk int64 // bytes that the file may take
		harm   func(*testing.T, *spill)
		cold   bool // rows can only be had from Pebble in the end
	}{
		"all in the file":          {keys: 30_000, onDisk: 8 << 20},
		"more than can be found":   {keys: 300_000, onDisk: 64 << 20, cold: true},
		"a file that is too small": {keys: 30_000, onDisk: 128 << 10, cold: true},
		"no file":                  {keys: 30_000, cold: true},
		"a file that is damaged":   {keys: 30_000, onDisk: 8 << 20, harm: damageSpill, cold: true},
		"a file that is gone":      {keys: 30_000, onDisk: 8 << 20, harm: closeSpill, cold: true},
	} {
		t.Run(name, func(t *testing.T) {
			db, err := Open(Options{Dir: "state", FS: vfs.NewMem(), MemoryLimit: 16 << 20, Logger: slog.New(slog.DiscardHandler)})
			require.NoError(t, err)
			defer func() { require.NoError(t, db.Close()) }()
			db.spillLimit = c.onDisk
			p, err := db.Lease(Descriptor{Name: "counts", Kind: "key-value"}, 0)
			require.NoError(t, err)
			s, err := OpenKeyValue(p, discardLog{}, serde.Int64)
			require.NoError(t, err)
			countPacked(t, s, c.keys, c.harm)
			require.Equal(t, c.cold, s.cold)
			require.LessOrEqual(t, db.spilled.Load(), c.onDisk)
			require.Equal(t, c.onDisk > 0, p.spill.pages > 0)
			if c.onDisk > 0 {
				require.Len(t, spillsIn(t, db), 1)
				require.GreaterOrEqual(t, int64(db.DiskBytes()), db.spilled.Load())
			}
			p.Release()
			require.Zero(t, db.spilled.Load())
			require.Empty(t, spillsIn(t, db))
		})
	}
}

// spillsIn lists the files for rows that there is no memory for.
func spillsIn(t *testing.T, db *DB) []string {
	names, err := db.fs.List(db.fs.PathJoin(db.dir, bulkDir))
	if !errors.Is(err, fs.ErrNotExist) {
		require.NoError(t, err)
	}
	return names
}

// TestSpillOfDeadProcess finds a file that a process has left that was killed.
func TestSpillOfDeadProcess(t *testing.T) {
	disk := vfs.NewMem()
	require.NoError(t, disk.MkdirAll(disk.PathJoin("state", bulkDir), 0o755))
	f, err := disk.OpenReadWrite(disk.PathJoin("state", bulkDir, "17.dbtmp"), "spill")
	require.NoError(t, err)
	require.NoError(t, f.Close())
	db, err := Open(Options{Dir: "state", FS: disk, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	require.Empty(t, spillsIn(t, db))
	require.NoError(t, db.Close())
}

// TestNothingIsSpilledAfterFailure holds the promise that the disk stays as a failure has left it.
//
//weir:race
func TestNothingIsSpilledAfterFailure(t *testing.T) {
	db := openDB(t, vfs.NewMem())
	s, err := OpenKeyValue(lease(t, db, "key-value"), discardLog{}, serde.String)
	require.NoError(t, err)
	page := make([]byte, db.pageSize)
	_, ok := s.packed.file.put(page, slotSizes[0])
	require.True(t, ok)
	require.Error(t, db.health.noted(&fs.PathError{Op: "write", Path: "state", Err: syscall.ENOSPC}))
	require.NotNil(t, db.Failure())
	_, ok = s.packed.file.put(page, slotSizes[0])
	require.False(t, ok)
}

// roomy is a disk with so much room.
type roomy struct {
	vfs.FS
	left uint64
}

func (d *roomy) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.left, TotalBytes: 1 << 40}, nil
}

// TestSpillTakesWhatTheDiskHas lets files become twice as large where that leaves the disk enough room.
//
//weir:race
func TestSpillTakesWhatTheDiskHas(t *testing.T) {
	disk := &roomy{FS: vfs.NewMem(), left: 4000}
	db := openDB(t, disk)
	db.spillLimit = 1000
	require.True(t, db.maySpill(1000))
	require.True(t, db.maySpill(999))
	require.False(t, db.maySpill(2))
	require.True(t, db.maySpill(1))
	require.EqualValues(t, 2000, db.spilled.Load())
	db.spilled.Store(1000)
	disk.left = 3996
	require.False(t, db.maySpill(1))
	require.EqualValues(t, 1000, db.spilled.Load())
	db.spilled.Store(0)
}

// damageSpill overwrites some of the file.
func damageSpill(t *testing.T, f *spill) {
	if f.pages > 0 {
		_, err := f.file.WriteAt(make([]byte, 1000), f.stride/2)
		require.NoError(t, err)
	}
}

// closeSpill lets all that is done with the file fail.
func closeSpill(t *testing.T, f *spill) {
	if f.pages > 100 {
		f.file = failingFile{f.file}
	}
}

type failingFile struct{ vfs.File }

func (failingFile) ReadAt([]byte, int64) (int, error)  { return 0, errors.New("it is gone") }
func (failingFile) WriteAt([]byte, int64) (int, error) { return 0, errors.New("it is gone") }

// countPacked counts keys, holds each row against what it should be, and all of them in the end. Some have headers.
func countPacked(t *testing.T, s *KeyValue[int64], keys int, harm func(*testing.T, *spill)) {
	const limit = 1 << 20
	r, want, headers := rand.New(rand.NewPCG(3, 4)), make([]int64, keys), make([][]kgo.RecordHeader, keys)
	for commit := int64(1); commit < 200; commit++ {
		for range 1000 {
			k := r.IntN(keys)
			if r.IntN(2) == 0 {
				k /= 100
			}
			row, existed, err := s.Upsert(fmt.Append(nil, k))
			require.NoError(t, err)
			require.Equal(t, want[k] > 0, existed)
			require.Equal(t, want[k], row.Value)
			if existed {
				require.Equal(t, headers[k], row.Headers)
			}
			if r.IntN(20) == 0 {
				if existed {
					s.Remove(row)
				} else {
					s.Undo(row)
				}
				want[k], headers[k] = 0, nil
				continue
			}
			row.Value++
			want[k]++
			row.Headers = nil
			if from := r.IntN(4); from > 0 {
				row.Headers = []kgo.RecordHeader{{Key: "source", Value: fmt.Append(nil, from, " of three")}}
			}
			headers[k] = row.Headers
			s.Touch(row)
		}
		require.NoError(t, s.Flush(commit, nil))
		s.Committed(commit, Position{Offset: commit * 1000})
		_, err := s.WriteBehind(commit-100, 500)
		require.NoError(t, err)
		if over := s.Bytes() - limit; over > 0 {
			freed, err := s.Evict(over)
			require.NoError(t, err)
			require.GreaterOrEqual(t, freed, over)
		}
		if harm != nil {
			harm(t, s.packed.file)
		}
	}
	require.NotZero(t, s.packed.count)
	require.Len(t, s.packed.blocks, 3)
	rows := 0
	require.NoError(t, s.All(func(key string, row *Row[int64]) bool {
		var k int
		_, err := fmt.Sscan(key, &k)
		require.NoError(t, err)
		require.Equal(t, want[k], row.Value)
		require.Equal(t, headers[k], row.Headers)
		rows++
		return true
	}))
	for _, n := range want {
		if n > 0 {
			rows--
		}
	}
	require.Zero(t, rows)
}

// TestRowsAreMadeOfOldOnes counts keys where memory is short: each commit packs its rows, and the next ones are made of them. Meanwhile
// they hold on to nothing.
func TestRowsAreMadeOfOldOnes(t *testing.T) {
	s, err := OpenKeyValue(lease(t, tempDB(t), "key-value"), discardLog{}, serde.String)
	require.NoError(t, err)
	const each, commits = 2000, 30
	made := map[*Row[string]]bool{}
	for c := range int64(commits) {
		for i := range each {
			r, _, err := s.Upsert(fmt.Append(nil, c, "-", i))
			require.NoError(t, err)
			r.Value = "a value"
			s.Touch(r)
			if c > 2 {
				made[r] = true
			}
		}
		commit(t, s, c+1)
		if c == 1 {
			_, err := s.Evict(s.Bytes() / 2)
			require.NoError(t, err)
		}
		for _, r := range s.idle {
			require.Equal(t, Row[string]{status: dead}, *r)
		}
	}
	require.Less(t, len(made), 2*each)
}
