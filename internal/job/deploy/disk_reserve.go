package deploy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/sys/sleep"
)

const (
	// maxReserve keeps most of a large disk usable. It is an estimate: the compactions of a very large state may need more.
	maxReserve = 8 << 30
	// fastestWrite, in bytes per second, determines how soon the reserve could be reached.
	fastestWrite = 2 << 30
)

var errNoSpace = errors.New("the deployment has stopped, so as not to fill the disk")

// A diskReserve keeps the scratch space from filling its disk, which usually also holds the state of a running instance. Half of the
// space that is free without the scratch files stays free, and as much as a compaction of that state may write, up to maxReserve.
// It is safe for concurrent use.
//
// The Pebble databases write through it, because they flush their memtables even after the work was canceled. All other files are
// written by steps that end with their context, so it suffices to watch the free space for those.
type diskReserve struct {
	vfs.FS
	dir     string
	bytes   uint64
	reached context.CancelCauseFunc
}

// reserveDisk returns a context that ends with errNoSpace when the reserve is reached. A file system that does not report its free space
// has no reserve. live is the directory with the state of running instances and with dir, or "".
func reserveDisk(ctx context.Context, files vfs.FS, dir, live string) (_ context.Context, _ vfs.FS, release func()) {
	usage, err := files.GetDiskUsage(dir)
	if err != nil || usage.TotalBytes == 0 {
		return ctx, files, func() {}
	}
	scratch := sizeOf(dir)
	state := max(sizeOf(live), scratch) - scratch
	r := &diskReserve{FS: files, dir: dir, bytes: min(max((usage.AvailBytes+scratch)/2, state), maxReserve)}
	ctx, r.reached = context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for pause := time.Duration(0); sleep.For(ctx, pause) == nil; {
			left, _ := r.claim(0)
			pause = time.Millisecond + time.Duration(min(left, fastestWrite))*time.Second/fastestWrite
		}
	})
	return ctx, r, func() { r.reached(nil); watcher.Wait() }
}

// claim returns the space that would remain above the reserve after writing n bytes.
func (r *diskReserve) claim(n int64) (left uint64, _ error) {
	usage, err := r.GetDiskUsage(r.dir)
	if err != nil { // the write will show what is wrong
		return fastestWrite, nil
	}
	if needed := r.bytes + uint64(n); usage.AvailBytes >= needed {
		return usage.AvailBytes - needed, nil
	}
	r.reached(fmt.Errorf("%w: its copies of the state in %s must leave %s free for running instances, and were deleted%s",
		errNoSpace, r.dir, take.FormatBytes(int64(r.bytes)),
		remedy.List(`run "streamrun deploy" with --state-dir on a larger disk`, "enlarge this disk, and deploy again")))
	return 0, &fs.PathError{Op: "write", Path: r.dir, Err: syscall.ENOSPC}
}

// Unwrap implements vfs.FS.
func (r *diskReserve) Unwrap() vfs.FS { return r.FS }

// Create implements vfs.FS.
func (r *diskReserve) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := r.FS.Create(name, c)
	if err != nil {
		return nil, err
	}
	return reservingFile{file, r}, nil
}

type reservingFile struct {
	vfs.File
	reserve *diskReserve
}

func (f reservingFile) Write(b []byte) (int, error) {
	if _, err := f.reserve.claim(int64(len(b))); err != nil {
		return 0, err
	}
	return f.File.Write(b)
}

// sizeOf returns the size of the files under dir that can be read.
func sizeOf(dir string) (bytes uint64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error { // the function returns no error
		if err == nil && info.Mode().IsRegular() {
			bytes += uint64(info.Size())
		}
		return nil
	})
	return bytes
}
