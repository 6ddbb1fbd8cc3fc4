package store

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

	"github.com/weirstream/weir/internal/store/packed"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
)

// TestPackedRows counts many keys with little memory, so that rows move between the cache, pages, the spill file and
// Pebble.
func TestPackedRows(t *testing.T) {
	tier.Integration(t, "takes about ten CPU-seconds")
	for name, c := range map[string]struct {
		keys   int
		onDisk int64 // spill limit in bytes
		fault  func(*testing.T, *spillFile)
		cold   bool // some rows end up only in Pebble
	}{
		"all in the file":      {keys: 30_000, onDisk: 8 << 20},
		"index exceeds memory": {keys: 300_000, onDisk: 64 << 20, cold: true},
		"spill limit reached":  {keys: 30_000, onDisk: 128 << 10, cold: true},
		"no file":              {keys: 30_000, cold: true},
		"corrupt spill file":   {keys: 30_000, onDisk: 8 << 20, fault: corruptSpill, cold: true},
		"failing spill file":   {keys: 30_000, onDisk: 8 << 20, fault: failSpill, cold: true},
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
			countPacked(t, s, c.keys, c.fault)
			require.Equal(t, c.cold, s.kv.cold)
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

// spillsIn lists the spill files.
func spillsIn(t *testing.T, db *DB) []string {
	names, err := db.fs.List(db.fs.PathJoin(db.dir, scratchDir))
	if !errors.Is(err, fs.ErrNotExist) {
		require.NoError(t, err)
	}
	return names
}

func TestOpenRemovesLeftoverSpillFile(t *testing.T) {
	disk := vfs.NewMem()
	require.NoError(t, disk.MkdirAll(disk.PathJoin("state", scratchDir), 0o755))
	f, err := disk.OpenReadWrite(disk.PathJoin("state", scratchDir, "17.dbtmp"), "spill")
	require.NoError(t, err)
	require.NoError(t, f.Close())
	db, err := Open(Options{Dir: "state", FS: disk, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	require.Empty(t, spillsIn(t, db))
	require.NoError(t, db.Close())
}

//weir:race
func TestNothingIsSpilledAfterFailure(t *testing.T) {
	db := openDB(t, vfs.NewMem())
	s, err := OpenKeyValue(lease(t, db, "key-value"), discardLog{}, serde.String)
	require.NoError(t, err)
	page := make([]byte, db.pageSize)
	_, ok := s.wb.part.spill.WritePage(page, packed.MinSlotSize)
	require.True(t, ok)
	require.Error(t, db.health.observe(&fs.PathError{Op: "write", Path: "state", Err: syscall.ENOSPC}))
	require.NotNil(t, db.Failure())
	_, ok = s.wb.part.spill.WritePage(page, packed.MinSlotSize)
	require.False(t, ok)
}

// freeSpaceFS reports a fixed amount of free space.
type freeSpaceFS struct {
	vfs.FS
	left uint64
}

func (d *freeSpaceFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.left, TotalBytes: 1 << 40}, nil
}

//weir:race
func TestSpillLimitDoublesWithFreeSpace(t *testing.T) {
	disk := &freeSpaceFS{FS: vfs.NewMem(), left: 4000}
	db := openDB(t, disk)
	db.spillLimit = 1000
	require.True(t, db.reserveSpill(1000))
	require.True(t, db.reserveSpill(999))
	require.False(t, db.reserveSpill(2))
	require.True(t, db.reserveSpill(1))
	require.EqualValues(t, 2000, db.spilled.Load())
	db.spilled.Store(1000)
	disk.left = 3996
	require.False(t, db.reserveSpill(1))
	require.EqualValues(t, 1000, db.spilled.Load())
	db.spilled.Store(0)
}

// corruptSpill overwrites part of the spill file.
func corruptSpill(t *testing.T, f *spillFile) {
	if f.pages > 0 {
		_, err := f.file.WriteAt(make([]byte, 1000), f.stride/2)
		require.NoError(t, err)
	}
}

// failSpill makes all I/O on the spill file fail.
func failSpill(t *testing.T, f *spillFile) {
	if f.pages > 100 {
		f.file = failingFile{f.file}
	}
}

type failingFile struct{ vfs.File }

func (failingFile) ReadAt([]byte, int64) (int, error)  { return 0, errors.New("injected read error") }
func (failingFile) WriteAt([]byte, int64) (int, error) { return 0, errors.New("injected write error") }

// countPacked counts random keys, some with headers, and checks each row on access and at the end.
func countPacked(t *testing.T, s *KeyValue[int64], keys int, fault func(*testing.T, *spillFile)) {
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
		if fault != nil {
			fault(t, s.wb.part.spill)
		}
	}
	pages, headerSets := s.wb.packed.Stats()
	require.NotZero(t, pages)
	require.Equal(t, 3, headerSets)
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

// Under memory pressure, each commit packs its rows and the next one reuses their structs. Free structs must hold no
// references.
func TestRowStructsAreReused(t *testing.T) {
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
		for _, r := range s.kv.freeRows {
			require.Equal(t, Row[string]{status: dead}, *typedRow[string](r))
		}
	}
	require.Less(t, len(made), 2*each)
}
