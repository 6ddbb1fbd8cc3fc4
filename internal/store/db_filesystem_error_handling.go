package store

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A failStopFS lets no write reach the disk after the database has failed. The disk then looks as after a crash at that moment,
// from which Pebble can recover.
//
// Pebble cannot be closed while a commit waits for a flush, and it retries a failed flush in a tight loop. So Create blocks until the
// database is closed, and a flush that commits still wait for then succeeds, with its output discarded.
type failStopFS struct {
	vfs.FS
	h *health
}

// Pebble's write categories.
const (
	flushCategory      vfs.DiskWriteCategory = "pebble-memtable-flush"
	compactionCategory vfs.DiskWriteCategory = "pebble-compaction"
	manifestCategory   vfs.DiskWriteCategory = "pebble-manifest"
)

// Unwrap implements vfs.FS.
func (f failStopFS) Unwrap() vfs.FS { return f.FS }

// Create implements vfs.FS.
func (f failStopFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if failure := f.h.firstFailure(); failure != nil {
		if f.h.awaitClose(c == flushCategory) {
			return nil, failure
		}
		file, err := vfs.NewMem().Create("discarded", c)
		return discardingFile{file}, err
	}
	file, err := f.FS.Create(name, c)
	if err != nil {
		return nil, err
	}
	return failStopFile{file, f.h, c}, nil
}

type discardingFile struct{ vfs.File }

func (discardingFile) Write(b []byte) (int, error) { return len(b), nil }

// Open implements vfs.FS.
func (f failStopFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	return cancelableFile{file, f.h}, nil
}

// Link implements vfs.FS.
func (f failStopFS) Link(from, to string) error {
	if failure := f.h.firstFailure(); failure != nil {
		return failure
	}
	return f.FS.Link(from, to)
}

// Rename implements vfs.FS.
func (f failStopFS) Rename(from, to string) error {
	if failure := f.h.firstFailure(); failure != nil {
		return failure
	}
	return f.FS.Rename(from, to)
}

// Remove implements vfs.FS.
func (f failStopFS) Remove(name string) error {
	if failure := f.h.firstFailure(); failure != nil {
		return failure
	}
	return f.FS.Remove(name)
}

// GetDiskUsage implements vfs.FS. Errors become ErrUnsupported so that they do not fail the database.
func (f failStopFS) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	u, err := f.FS.GetDiskUsage(path)
	if err != nil {
		return u, vfs.ErrUnsupported
	}
	return u, nil
}

// A failStopFile rejects writes after a failure, and compaction writes during Close.
type failStopFile struct {
	vfs.File
	h        *health
	category vfs.DiskWriteCategory
}

// errClosing cancels running compactions during Close, which would otherwise wait seconds for them on a large database.
// The next process redoes the work.
var errClosing = pebble.ErrCancelledCompaction

// Write implements vfs.File.
func (f failStopFile) Write(b []byte) (int, error) {
	n, err := f.write(b)
	if err != nil && f.category == manifestCategory && f.h.isOpen() {
		// Pebble would never write to this manifest again, and so never complete a flush.
		f.h.onBackgroundError(err)
		return len(b), nil
	}
	return n, err
}

func (f failStopFile) write(b []byte) (int, error) {
	if f.category == compactionCategory && f.h.closing.Load() {
		return 0, errClosing
	}
	if failure := f.h.firstFailure(); failure != nil {
		return 0, failure
	}
	return f.File.Write(b)
}

// A cancelableFile rejects reads during Close, to cancel running compactions.
type cancelableFile struct {
	vfs.File
	h *health
}

// ReadAt implements vfs.File.
func (f cancelableFile) ReadAt(b []byte, at int64) (int, error) {
	if f.h.closing.Load() {
		return 0, errClosing
	}
	return f.File.ReadAt(b, at)
}
