package state

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A fence lets nothing reach the disk after the database has failed: what is there
// is then what a crash at that moment would have left, from which Pebble can go
// on. Who tries waits until the database is closed, since Pebble would try again
// at once.
type fence struct {
	vfs.FS
	h *health
}

// Unwrap implements vfs.FS.
func (f fence) Unwrap() vfs.FS { return f.FS }

func (f fence) closed() error {
	f.h.mu.Lock()
	why, open := f.h.failure, f.h.open
	f.h.mu.Unlock()
	switch {
	case why == nil:
		return nil
	case open:
		<-f.h.ended
	}
	return why
}

// Create implements vfs.FS.
func (f fence) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := f.closed(); err != nil {
		return nil, err
	}
	file, err := f.FS.Create(name, c)
	if err != nil {
		return nil, err
	}
	return fencedFile{file, f.h, c == compacts}, nil
}

// compacts is what Pebble says of the tables that a compaction writes.
const compacts vfs.DiskWriteCategory = "pebble-compaction"

// Open implements vfs.FS.
func (f fence) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	return readFile{file, f.h}, nil
}

// Link implements vfs.FS.
func (f fence) Link(from, to string) error {
	if why := f.h.why(); why != nil {
		return why
	}
	return f.FS.Link(from, to)
}

// Rename implements vfs.FS.
func (f fence) Rename(from, to string) error {
	if why := f.h.why(); why != nil {
		return why
	}
	return f.FS.Rename(from, to)
}

// Remove implements vfs.FS.
func (f fence) Remove(name string) error {
	if why := f.h.why(); why != nil {
		return why
	}
	return f.FS.Remove(name)
}

// GetDiskUsage implements vfs.FS. That it cannot be told is no reason to fail.
func (f fence) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	u, err := f.FS.GetDiskUsage(path)
	if err != nil {
		return u, vfs.ErrUnsupported
	}
	return u, nil
}

// A fencedFile is a file that Pebble writes.
type fencedFile struct {
	vfs.File
	h        *health
	compacts bool
}

// errLeaving ends compactions when a database is closed, which would wait for them, for seconds where it is large. Nothing needs
// them: the next process does what is left.
var errLeaving = pebble.ErrCancelledCompaction

// Write implements vfs.File.
func (f fencedFile) Write(b []byte) (int, error) {
	if f.compacts && f.h.leaving.Load() {
		return 0, errLeaving
	}
	if why := f.h.why(); why != nil {
		return 0, why
	}
	return f.File.Write(b)
}

// A readFile is a file that Pebble reads.
type readFile struct {
	vfs.File
	h *health
}

// ReadAt implements vfs.File.
func (f readFile) ReadAt(b []byte, at int64) (int, error) {
	if f.h.leaving.Load() {
		return 0, errLeaving
	}
	return f.File.ReadAt(b, at)
}
