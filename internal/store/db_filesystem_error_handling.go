package store

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A failStopFS rejects all writes after the database has failed. The disk then looks as after a crash at that moment,
// from which Pebble can recover. Create blocks until the database is closed, because Pebble would retry in a tight
// loop.
type failStopFS struct {
	vfs.FS
	h *health
}

// Unwrap implements vfs.FS.
func (f failStopFS) Unwrap() vfs.FS { return f.FS }

func (f failStopFS) blockIfFailed() error {
	f.h.mu.Lock()
	failure, open := f.h.failure, f.h.open
	f.h.mu.Unlock()
	switch {
	case failure == nil:
		return nil
	case open:
		<-f.h.ended
	}
	return failure
}

// Create implements vfs.FS.
func (f failStopFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := f.blockIfFailed(); err != nil {
		return nil, err
	}
	file, err := f.FS.Create(name, c)
	if err != nil {
		return nil, err
	}
	return failStopFile{file, f.h, c == compactionCategory}, nil
}

// compactionCategory is the write category of sstables produced by compactions.
const compactionCategory vfs.DiskWriteCategory = "pebble-compaction"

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
	h            *health
	isCompaction bool
}

// errClosing cancels running compactions during Close, which would otherwise wait seconds for them on a large database.
// The next process redoes the work.
var errClosing = pebble.ErrCancelledCompaction

// Write implements vfs.File.
func (f failStopFile) Write(b []byte) (int, error) {
	if f.isCompaction && f.h.closing.Load() {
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
