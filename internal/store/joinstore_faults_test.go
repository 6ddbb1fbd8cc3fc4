package store

import (
	"io/fs"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func joinFileNames(db *DB) []string {
	names, _ := db.fs.List(db.fs.PathJoin(db.dir, joinsDir))
	slices.Sort(names)
	return names
}

func (j *joinRun) openOn(files vfs.FS) {
	j.db = openDB(j, files)
	j.db.joins.Limits = j.limits
}

// flushSometimes runs a checkpoint, or a flush such as Pebble starts when other stores have filled a memtable.
func (j *joinRun) flushSometimes() {
	switch j.r.IntN(20) {
	case 0:
		j.check(j.db.Checkpoint())
	case 1:
		j.check(j.db.health.flush(pebbleOf(j.db).AsyncFlush))
	}
}

// verifyIndex finds every row by its key. verify reads only the segments.
func (j *joinRun) verifyIndex() {
	for k := range j.live.rows {
		if !j.isDue(k) {
			key, _, err := j.s.files.logs[sideOf(k)].Seek([]byte(k), joinTime(k)).Next()
			j.check(err)
			require.Equal(j, k, string(key))
		}
	}
}

// recoverCopy checks that a crashed disk yields the committed rows, visits the unmatched ones, and ends without files.
func (j joinRun) recoverCopy(disk vfs.FS) {
	j.r = rand.New(rand.NewPCG(uint64(j.commit), 0)) // the number of calls depends on Pebble's background work
	j.log = &fakeLog{r: j.r, records: slices.Clip(j.log.records), end: j.log.end}
	var warnings strings.Builder
	db, err := Open(Options{Dir: "state", FS: disk, MemoryLimit: 4 << 20, Logger: slog.New(slog.NewTextHandler(&warnings, nil))})
	j.check(err)
	require.Empty(j, warnings.String(), "a crash must not cost a partition")
	j.db, db.joins.Limits = db, j.limits
	if j.db.joins.Bytes() > 0 {
		j.seen["recovered files"]++
	}
	j.reopen(false)
	j.verifyIndex()
	j.finish()
	j.check(j.db.Close())
}

func TestJoinStoreRecoversFromACrashAtEveryFileOperation(t *testing.T) {
	seen := map[string]int{}
	for seed := *seedFlag; seed < *seedFlag+uint64(tier.Cases(3)); seed++ {
		j, disk, losses := newJoinRun(t, nil, seed, seen), vfs.NewCrashableMem(), rand.New(rand.NewPCG(seed, 1))
		j.valueBytes = min(j.valueBytes, 600)
		var mu sync.Mutex
		var crashes []vfs.FS
		j.openOn(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			isRelevant := strings.Contains(op.Path, joinsDir) || strings.Contains(op.Path, "MANIFEST")
			if isRelevant && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpMkdirAll {
				mu.Lock()
				defer mu.Unlock()
				crashes = append(crashes, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * losses.IntN(3), RNG: losses}))
			}
			return nil
		})))
		crashes = nil // of the creation of the database
		j.reopen(true)
		for range 90 {
			j.step()
			j.flushSometimes()
			mu.Lock()
			copies := crashes
			crashes = nil
			mu.Unlock()
			for _, crashed := range copies {
				j.recoverCopy(crashed)
			}
		}
		j.check(j.db.Close())
	}
	t.Log(seen)
	require.Positive(t, seen["recovered files"])
}

// attempt reports whether f ran without a failure of the database. Any other error, and any wrong result, fails the test.
func (j *joinRun) attempt(f func()) (ok bool) {
	j.onError = func() {
		if failure := j.db.Failure(); failure != nil {
			panic(failure)
		}
	}
	defer func() {
		if p := recover(); p != nil && p != j.db.Failure() {
			panic(p)
		}
	}()
	f()
	return true
}

// damageFile flips a bit in one of the files, empties it or deletes it.
func (j *joinRun) damageFile(disk vfs.FS) {
	names := joinFileNames(j.db)
	if len(names) == 0 {
		return
	}
	path, kind := disk.PathJoin(j.db.dir, joinsDir, names[j.r.IntN(len(names))]), j.r.IntN(6)
	if kind < 2 {
		j.check(disk.Remove(path))
	}
	if kind == 0 {
		return
	}
	f, err := disk.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	j.check(err)
	defer f.Close()
	info, err := f.Stat()
	j.check(err)
	if info.Size() > 0 {
		b, at := []byte{0}, j.r.Int64N(info.Size())
		_, _ = f.ReadAt(b, at)
		_, err = f.WriteAt([]byte{b[0] ^ 1<<j.r.IntN(8)}, at)
		j.check(err)
	}
}

func TestJoinStoreWithDiskFaultsFailsOrIsRight(t *testing.T) {
	seen := map[string]int{}
	for seed := *seedFlag; seed < *seedFlag+uint64(tier.Cases(15)); seed++ {
		j, disk := newJoinRun(t, nil, seed, seen), vfs.NewCrashableMem()
		var untilFull atomic.Int64 // operations
		full := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if strings.Contains(op.Path, joinsDir) && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && untilFull.Add(-1) == 0 {
				return &fs.PathError{Op: "write", Path: op.Path, Err: syscall.ENOSPC}
			}
			return nil
		})
		j.openOn(errorfs.Wrap(disk, full))
		j.reopen(true)
		for range 200 {
			fault := j.r.IntN(40)
			if fault == 0 {
				untilFull.Store(1 + j.r.Int64N(20))
			} else if fault < 3 {
				j.damageFile(disk)
			}
			for ok := j.attempt(func() { j.step(); j.flushSometimes() }) && fault != 3; !ok; ok = j.attempt(func() { j.reopen(false) }) {
				untilFull.Store(0)
				j.log.abort()
				j.commit++
				if failure := j.db.Failure(); failure != nil && failure.Damaged {
					seen["corrupt"]++
					require.NoError(t, j.db.Mend(false))
					require.Empty(t, joinFileNames(j.db))
					j.db.joins.Limits = j.limits
					continue
				} else if failure != nil {
					seen["full"]++
					require.ErrorContains(t, failure, "the disk is full")
				}
				disk = disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(seed, 1))})
				require.NoError(t, j.db.Close())
				j.openOn(errorfs.Wrap(disk, full))
			}
		}
		untilFull.Store(math.MaxInt64)
		require.NoError(t, j.db.Close())
	}
	require.True(t, tier.CasesAreSet() || (seen["corrupt"] > 0 && seen["full"] > 0), "%v", seen)
}
