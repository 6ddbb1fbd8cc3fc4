package store

import (
	"io/fs"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A timeoutFS is the file system for the files beside Pebble: those of joins, spill files, and sstables to ingest. It reports slow
// operations to the health monitor, and abandons them once the disk counts as hung, so that the workers can stop.
//
// Pebble's own health checks do not suffice. They ignore files from OpenReadWrite, allow no sync during a write, and never release the
// caller. Like them, a timeoutFS does not cover reads, which mostly come from the page cache and take less time than starting a goroutine.
type timeoutFS struct {
	vfs.FS
	h *health
}

// awaitDisk returns the result of a disk operation, or the database's failure if the disk hangs. An abandoned write may still read its
// buffer. It can then store only bytes that no manifest covers, because a failed database writes none.
func awaitDisk[T any](h *health, op vfs.OpType, path string, call func() (T, error)) (none T, _ error) {
	if h.isHung() {
		return none, h.firstFailure()
	}
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = call()
		done <- err
	}()
	// Counting ticks, instead of reading the clock, keeps a suspended process from blaming its disk.
	ticker := time.NewTicker(slowAfter)
	defer ticker.Stop()
	for waited := slowAfter; ; waited += slowAfter {
		select {
		case err := <-done:
			return result, err
		case <-h.hung:
			return none, h.firstFailure()
		case <-ticker.C:
			h.onSlowDisk(vfs.DiskSlowInfo{Path: path, OpType: op, Duration: waited})
		}
	}
}

// await is awaitDisk for an operation without a result.
func (t timeoutFS) await(op vfs.OpType, path string, call func() error) error {
	_, err := awaitDisk(t.h, op, path, func() (struct{}, error) { return struct{}{}, call() })
	return err
}

func (t timeoutFS) open(op vfs.OpType, path string, call func() (vfs.File, error)) (vfs.File, error) {
	file, err := awaitDisk(t.h, op, path, call)
	if err != nil {
		return nil, err
	}
	return &timeoutFile{file, t, path}, nil
}

// Unwrap implements vfs.FS.
func (t timeoutFS) Unwrap() vfs.FS { return t.FS }

// Create implements vfs.FS.
func (t timeoutFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return t.open(vfs.OpTypeCreate, name, func() (vfs.File, error) { return t.FS.Create(name, c) })
}

// OpenReadWrite implements vfs.FS.
func (t timeoutFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return t.open(vfs.OpTypeCreate, name, func() (vfs.File, error) { return t.FS.OpenReadWrite(name, c, opts...) })
}

// OpenDir implements vfs.FS. A directory is opened only to be synced.
func (t timeoutFS) OpenDir(name string) (vfs.File, error) {
	return t.open(vfs.OpTypeSync, name, func() (vfs.File, error) { return t.FS.OpenDir(name) })
}

// MkdirAll implements vfs.FS.
func (t timeoutFS) MkdirAll(dir string, perm fs.FileMode) error {
	return t.await(vfs.OpTypeMkdirAll, dir, func() error { return t.FS.MkdirAll(dir, perm) })
}

// Remove implements vfs.FS.
func (t timeoutFS) Remove(name string) error {
	return t.await(vfs.OpTypeRemove, name, func() error { return t.FS.Remove(name) })
}

// Stat implements vfs.FS. It can hang on a network file system.
func (t timeoutFS) Stat(name string) (vfs.FileInfo, error) {
	return awaitDisk(t.h, vfs.OpTypeUnknown, name, func() (vfs.FileInfo, error) { return t.FS.Stat(name) })
}

// A timeoutFile is a file of a timeoutFS.
type timeoutFile struct {
	vfs.File
	fs   timeoutFS
	path string
}

// Write implements vfs.File.
func (f *timeoutFile) Write(b []byte) (int, error) {
	return awaitDisk(f.fs.h, vfs.OpTypeWrite, f.path, func() (int, error) { return f.File.Write(b) })
}

// WriteAt implements vfs.File.
func (f *timeoutFile) WriteAt(b []byte, offset int64) (int, error) {
	return awaitDisk(f.fs.h, vfs.OpTypeWrite, f.path, func() (int, error) { return f.File.WriteAt(b, offset) })
}

// Sync implements vfs.File.
func (f *timeoutFile) Sync() error { return f.fs.await(vfs.OpTypeSync, f.path, f.File.Sync) }

// SyncData implements vfs.File.
func (f *timeoutFile) SyncData() error {
	return f.fs.await(vfs.OpTypeSyncData, f.path, f.File.SyncData)
}

// Close implements vfs.File. On a network file system, it writes. If the disk hangs, the garbage collector closes the descriptor.
func (f *timeoutFile) Close() error { return f.fs.await(vfs.OpTypeWrite, f.path, f.File.Close) }
