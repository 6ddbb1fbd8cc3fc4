package store

import (
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

func openPairs(t *testing.T, db *DB, partition int32) *Join {
	p, err := db.Lease(pairs, partition)
	require.NoError(t, err)
	p.Follow([16]byte{1})
	s, err := OpenJoin(p, discardLog{}, Wait{Quiet: [2]bool{true, true}}, start)
	require.NoError(t, err)
	return s
}

// writeJoinRow writes a row of 1,000 bytes whose timestamp is the commit number.
func writeJoinRow(t *testing.T, s *Join, commit int64) {
	s.Select([]byte(strconv.FormatInt(commit, 10)))
	require.NoError(t, s.Add(0, commit, nil, make([]byte, 1000), nil, false))
	require.NoError(t, s.Flush(commit))
	s.Committed(commit, Position{Offset: commit})
	_, err := s.WriteBehind(commit, math.MaxInt)
	require.NoError(t, err)
}

func TestJoinFilesAreSyncedOncePerFlush(t *testing.T) {
	var syncs atomic.Int64
	db := openDB(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, joinsDir) {
			syncs.Add(1)
		}
		return nil
	})))
	var last *Join
	for partition := range int32(20) {
		last = openPairs(t, db, partition)
		for commit := range int64(5) {
			writeJoinRow(t, last, commit+1)
		}
	}
	require.Zero(t, syncs.Load())
	require.NoError(t, db.Checkpoint())
	require.EqualValues(t, 20, syncs.Load())
	writeJoinRow(t, last, 6)
	require.NoError(t, db.Close())
	require.EqualValues(t, 21, syncs.Load())
}

func TestJoinFilesAreCountedAndDeletedWithTheirPartition(t *testing.T) {
	for name, remove := range map[string]func(*DB) error{
		"retention":           func(db *DB) error { return db.Discard(Range{Store: pairs.Name}) },
		"recreated changelog": func(db *DB) error { return db.Fit(Descriptor{Name: pairs.Name}, [16]byte{2}) },
	} {
		db := tempDB(t)
		s, before := openPairs(t, db, 0), db.DiskBytes()
		writeJoinRow(t, s, 1)
		size, _ := db.PartitionDiskBytes(pairs.Name, 0)
		require.InDelta(t, 1050, size, 50)
		require.EqualValues(t, size, db.DiskBytes()-before)
		s.part.Release()
		ranges, err := db.Ranges()
		require.NoError(t, err)
		require.Len(t, ranges, 1)
		require.NoError(t, remove(db), name)
		require.NoError(t, db.Checkpoint())
		require.Empty(t, joinFileNames(db), name)
	}
}

func TestExpiredJoinFilesAreDeletedWithoutPeriodicCheckpoints(t *testing.T) {
	db := tempDB(t)
	db.joins.Limits.BacklogBytes = 256 << 10
	s := openPairs(t, db, 0)
	for commit := int64(1); commit < 30; commit++ {
		_, err := s.Close(commit, 1, nil)
		require.NoError(t, err)
		writeJoinRow(t, s, commit)
		db.checkpoints.Wait()
		require.LessOrEqual(t, len(joinFileNames(db)), 5)
	}
}

func TestCorruptJoinFileCostsOnlyItsPartition(t *testing.T) {
	db := tempDB(t)
	db.joins.Limits.OpenFiles = 0
	s := openPairs(t, db, 0)
	writeJoinRow(t, s, 1)
	writeJoinRow(t, openPairs(t, db, 1), 1)
	require.NoError(t, db.Checkpoint())
	names := joinFileNames(db)
	require.NoError(t, db.fs.Remove(db.fs.PathJoin(db.dir, joinsDir, names[0])))
	require.ErrorContains(t, s.part.Rows(nil), names[0])
	require.True(t, db.Failure().Damaged)
	require.NoError(t, db.Mend(false))
	require.Equal(t, names[1:], joinFileNames(db))
}

func TestReleasedJoinStoreCannotOverwriteTheNextOwner(t *testing.T) {
	db := tempDB(t)
	zombie := openPairs(t, db, 0)
	writeJoinRow(t, zombie, 1)
	zombie.part.Release()
	owner := openPairs(t, db, 0)
	writeJoinRow(t, owner, 2)
	require.NoError(t, zombie.Add(0, 2, nil, []byte{0}, nil, false))
	require.NoError(t, zombie.Flush(2))
	zombie.Committed(2, Position{Offset: 2})
	_, err := zombie.Evict(math.MaxInt64)
	require.ErrorIs(t, err, errLeaseReleased)
	require.NoError(t, owner.part.Rows(func(_, _ []byte) error { return nil }))
}

// An earlier version clears and restores a partition that has no position under the usual key.
func TestJoinPositionIsHiddenFromEarlierVersions(t *testing.T) {
	db, want := tempDB(t), Position{Offset: 7, Wall: 8, Log: [16]byte{9}}
	p, err := db.Lease(pairs, 0)
	require.NoError(t, err)
	require.NoError(t, db.write(func(b pebbleBatch) error { return b.Set(p.key(positionKind, ""), want.encode(), nil) }))
	require.NoError(t, p.PrepareJoin([2]bool{}))
	got, _, err := p.Position()
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.NoError(t, p.Restore(nil, want, false))
	old, err := p.metadataRow("", readPosition)
	require.NoError(t, err)
	require.Nil(t, old)
}

func TestClustersAreDeletedWhenTheirTaskLeaves(t *testing.T) {
	db := tempDB(t)
	s := openPairs(t, db, 0)
	for ms := range int64(400) {
		s.Select([]byte{byte(ms % 20)})
		require.NoError(t, s.Add(0, ms, nil, make([]byte, 200), nil, false))
	}
	writeJoinRow(t, s, 1)
	_, err := s.Evict(math.MaxInt64)
	require.NoError(t, err)
	before := db.joins.Bytes()
	s.Select([]byte{0})
	s.Seek(0, 0, 400)
	for range 21 {
		_, err := s.Next()
		require.NoError(t, err)
	}
	require.Greater(t, db.joins.Bytes(), before)
	s.part.Release()
	require.NoError(t, db.Checkpoint())
	require.Equal(t, before, db.joins.Bytes())
}
