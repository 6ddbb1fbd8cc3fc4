package changelog

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/store"
)

// Local state is discarded if it may have missed expired tombstones or does not match the changelog's ID or offset
// range.
func TestPrepareKeepsOnlyUsableLocalState(t *testing.T) {
	now := time.Date(2026, 1, 10, 0, 0, 0, 0, time.UTC)
	this, former := [16]byte{1}, [16]byte{2}
	const week, day = 7 * 24 * time.Hour, 24 * time.Hour
	for name, c := range map[string]struct {
		position int64
		age      time.Duration
		log      [16]byte
		keeps    time.Duration // tombstone retention
		next     int64
	}{
		"recent and lagging":              {70, time.Hour, this, week, 70},
		"old and caught up":               {100, 30 * day, this, week, 100},
		"old and lagging":                 {99, 4 * day, this, week, 10},
		"older than half the retention":   {99, 13 * time.Hour, this, day, 10},
		"younger than half the retention": {99, 11 * time.Hour, this, day, 99},
		"before the log start offset":     {5, time.Hour, this, week, 10},
		"last marker not written yet":     {101, time.Hour, this, week, 101},
		"truncated log":                   {102, time.Hour, this, week, 10},
		"recreated topic":                 {70, time.Hour, former, week, 10},
		"recreated topic of equal length": {100, time.Hour, former, week, 10},
	} {
		t.Run(name, func(t *testing.T) {
			r := &Restorer{Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now }, Progress: &Progress{}}
			part := partition(t)
			part.Follow(c.log)
			require.NoError(t, part.Restore([]store.Change{{Key: "k", Value: []byte("v")}},
				store.Position{Offset: c.position, Wall: now.Add(-c.age).UnixMilli()}, false))
			j, err := r.prepare(Store{Topic: "a-changelog", Log: this, DeleteRetention: c.keeps, Part: part}, 10, 100)
			require.NoError(t, err)
			require.Equal(t, c.next, j.next)
			require.NoError(t, r.write(j))
			pos, _, err := part.Position()
			require.NoError(t, err)
			require.Equal(t, this, pos.Log)
			require.Equal(t, c.next == 10, r.Progress.Rebuilt.Load() == 1)
		})
	}
}

func TestPrepareWarnsOnlyIfTheChangelogHasLostRecords(t *testing.T) {
	for name, c := range map[string]struct {
		position int64
		store    Store
		level    string
	}{
		"closed rows were purged":     {5, Store{Purged: true}, "INFO"},
		"tombstones may have expired": {50, Store{DeleteRetention: time.Hour}, "INFO"},
		"a table has lost records":    {5, Store{}, "WARN"},
		"truncated log":               {102, Store{Purged: true}, "WARN"},
		"recreated topic":             {5, Store{Purged: true, Log: [16]byte{1}}, "WARN"},
	} {
		var log strings.Builder
		r := &Restorer{Log: slog.New(slog.NewTextHandler(&log, nil)), Now: time.Now, Progress: &Progress{}}
		c.store.Part = partition(t)
		require.NoError(t, c.store.Part.Restore(nil, store.Position{Offset: c.position}, false))
		_, err := r.prepare(c.store, 10, 100)
		require.NoError(t, err)
		require.Contains(t, log.String(), "level="+c.level, name)
	}
}

// An interrupted restoration has not seen all tombstones, so the state must not appear newer.
func TestInterruptedRestoreKeepsOldTimestamp(t *testing.T) {
	now := time.Date(2026, 1, 10, 0, 0, 0, 0, time.UTC)
	then := now.Add(-80 * time.Hour).UnixMilli()
	r := &Restorer{Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now }, Progress: &Progress{}}
	part := partition(t)
	require.NoError(t, part.Restore(nil, store.Position{Offset: 20, Wall: then}, false))
	j, err := r.prepare(Store{Topic: "a-changelog", DeleteRetention: 7 * 24 * time.Hour, Part: part}, 10, 100)
	require.NoError(t, err)
	for _, step := range []struct{ next, wall int64 }{{60, then}, {100, now.UnixMilli()}} {
		j.next = step.next
		require.NoError(t, r.write(j))
		pos, ok, err := part.Position()
		require.NoError(t, err)
		require.True(t, ok)
		require.Equal(t, store.Position{Offset: step.next, Wall: step.wall}, pos)
	}
}

// Partially restored state must be listed after a crash, so that it can be deleted if the task does not return.
func TestPartialRestoreIsListedAfterCrash(t *testing.T) {
	files := vfs.NewCrashableMem()
	open := func(files vfs.FS) *store.DB {
		db, err := store.Open(store.Options{Dir: "state", FS: files, MemoryLimit: 1 << 20, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, db.Close()) })
		return db
	}
	desc := store.Descriptor{Name: "a", Kind: "key-value", Key: "string", Value: "bytes"}
	part, err := open(files).Lease(desc, 0)
	require.NoError(t, err)
	for _, dir := range []string{"/", "state"} { // make the directories durable
		f, err := files.OpenDir(dir)
		require.NoError(t, err)
		require.NoError(t, errors.Join(f.Sync(), f.Close()))
	}
	r := &Restorer{Log: slog.New(slog.DiscardHandler), Now: time.Now, Progress: &Progress{}}
	j, err := r.prepare(Store{Topic: "a-changelog", DeleteRetention: time.Hour, Part: part}, 0, 100)
	require.NoError(t, err)
	j.bulk = part.Bulk(false, 1<<20)
	j.bulk.Add([]byte("k"), []byte("v"))
	j.next = 50
	require.NoError(t, r.write(j))

	db := open(files.CrashClone(vfs.CrashCloneCfg{}))
	ranges, err := db.Ranges()
	require.NoError(t, err)
	require.Len(t, ranges, 1)
	part, err = db.Lease(desc, 0)
	require.NoError(t, err)
	rows := 0
	require.NoError(t, part.Rows(func(_, _ []byte) error { rows++; return nil }))
	require.Equal(t, 1, rows)
}

func partition(t *testing.T) *store.Partition {
	db, err := store.Open(store.Options{Dir: "state", FS: vfs.NewMem(), MemoryLimit: 1 << 20, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	part, err := db.Lease(store.Descriptor{Name: "a", Kind: "key-value", Key: "string", Value: "bytes"}, 0)
	require.NoError(t, err)
	t.Cleanup(func() {
		part.Release()
		require.NoError(t, db.Close())
	})
	return part
}
