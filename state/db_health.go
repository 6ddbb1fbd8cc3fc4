package state

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// An Error is a failure of a store itself, and not of the record at hand: no
// policy for records applies to it.
type Error struct {
	Store     string
	Partition int32
	Doing     string // what could not be done
	Err       error
}

func (e *Error) Error() string {
	return fmt.Sprintf("store %s, partition %d: cannot %s: %v", e.Store, e.Partition, e.Doing, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// broken is fail for what Pebble or the disk refuses. Errors of serdes are none of
// theirs, whatever is in them.
func (p *Partition) broken(what string, err error) error { return p.fail(what, p.db.health.noted(err)) }

// A Failure is why the database of a state directory cannot go on.
type Failure struct {
	Dir     string // the state directory
	Path    string // of the file, as far as known
	Damaged bool   // files do not hold what was written into them: DB.Mend helps. Otherwise the disk fails
	Err     error

	keys keySpan // that are affected; all if that is not known
}

func (f *Failure) Error() string {
	if f.Damaged {
		return fmt.Sprintf("state directory %s: a file is damaged: %s", f.Dir, f.Cause())
	}
	return fmt.Sprintf("state directory %s: %s: %s", f.Dir, f.Cause(), f.advice())
}

func (f *Failure) Unwrap() error { return f.Err }

// Cause is what went wrong, on one line, with the file.
func (f *Failure) Cause() string {
	cause, _, _ := strings.Cut(f.Err.Error(), "\n")
	if f.Path != "" && !strings.Contains(cause, f.Path) {
		cause = f.Path + ": " + cause
	}
	return cause
}

// advice says what to do about a disk that fails. Nothing that was committed is
// ever lost with a state directory.
func (f *Failure) advice() string {
	const after = "and start the app again: it goes on from the last commit"
	switch {
	case errors.Is(f.Err, syscall.ENOSPC), errors.Is(f.Err, syscall.EDQUOT):
		return "the disk is full: make room, " + after
	case errors.Is(f.Err, fs.ErrPermission), errors.Is(f.Err, syscall.EROFS):
		return "the app may not write there: let it, or choose another directory, " + after
	case errors.Is(f.Err, errGone):
		return "was it deleted, or its disk taken away? Put it back or leave it, " + after
	}
	return "look after the disk, or choose another directory, " + after
}

// AtDirectory says of an error which state directory it is about, and what to do if
// it is the disk's.
func AtDirectory(dir string, err error) error {
	if isOfDisk(err) {
		return &Failure{Dir: dir, Err: err}
	}
	return fmt.Errorf("state directory %s: %w", dir, err)
}

var errGone = errors.New("the database's folder does not exist any more")

// A health knows why the database cannot go on, if it cannot. What Pebble does in
// the background ends in here; it would try again for ever.
type health struct {
	dir    string // the state directory
	folder string // Pebble's
	fs     vfs.FS
	log    *slog.Logger

	failed chan struct{} // closed by the first failure
	ended  chan struct{} // closed when the database is to be closed

	leaving atomic.Bool // all is written, and nobody waits for compactions

	mu         sync.Mutex
	failure    *Failure
	open       bool       // Pebble is; before that, nobody would end what waits
	committing int        // batches
	stalled    bool       // one of them waits for memtables to be flushed
	hangs      bool       // the disk has not answered for long
	told       time.Time  // when it was last said that it does not answer
	changed    *sync.Cond // committing or stalled
}

func newHealth(dir, folder string, fs vfs.FS, log *slog.Logger) *health {
	h := &health{dir: dir, folder: folder, fs: fs, log: log, failed: make(chan struct{}), ended: make(chan struct{})}
	h.changed = sync.NewCond(&h.mu)
	return h
}

// why is the first failure, nil if there was none.
func (h *health) why() *Failure {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failure
}

// fail notes what has failed, unless something has before: the rest follows from
// that.
func (h *health) fail(f *Failure) {
	f.Dir = h.dir
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failure == nil {
		h.failure = f
		close(h.failed)
	}
}

// judge notes an error if it is one of the disk, or of what is on it.
func (h *health) judge(err error) {
	info := pebble.ExtractDataCorruptionInfo(err)
	switch {
	case h.look(), h.why() != nil:
	case info != nil:
		h.damaged(*info)
	case pebble.IsCorruptionError(err), isUnreadable(err):
		h.fail(&Failure{Damaged: true, Err: err})
	case isOfDisk(err):
		h.fail(&Failure{Err: err})
	}
}

// noted is judge for an error that is to be returned.
func (h *health) noted(err error) error {
	if err != nil {
		h.judge(err)
	}
	return err
}

// background notes an error of what Pebble does by itself. All are fatal: it gives
// no others.
func (h *health) background(err error) {
	if errors.Is(err, errLeaving) {
		return
	}
	if h.judge(err); h.why() == nil {
		h.fail(&Failure{Err: err})
	}
}

func (h *health) damaged(i pebble.DataCorruptionInfo) {
	if h.look() { // all files of a folder that was deleted are missing
		return
	}
	h.fail(&Failure{Path: i.Path, Damaged: true, Err: i.Details, keys: keySpan{i.Bounds.Start, i.Bounds.End.Key}})
}

// isOfDisk reports whether the operating system has refused something.
func isOfDisk(err error) bool {
	var number syscall.Errno
	return errors.As(err, &number)
}

// isUnreadable reports whether the disk cannot give back what was written, as when
// a sector is bad. Written anew, it is elsewhere.
func isUnreadable(err error) bool {
	var path *fs.PathError
	return errors.Is(err, syscall.EIO) && errors.As(err, &path) && strings.HasPrefix(path.Op, "read")
}

// wait calls a function of Pebble's that may wait for what it does in the
// background: after a failure, it would do so for ever.
func (h *health) wait(f func() error) error {
	if why := h.why(); why != nil {
		return why
	}
	return h.run(f)
}

func (h *health) run(f func() error) error {
	done := make(chan error, 1)
	go func() {
		defer h.afterFailure()
		done <- f()
	}()
	select {
	case err := <-done:
		return h.noted(err)
	case <-h.failed:
		return h.why()
	}
}

// afterFailure, deferred, ends a panic of Pebble's after a failure: nobody waits
// for the call any more, and the database may be closed before it begins.
func (h *health) afterFailure() {
	if h.why() != nil {
		_ = recover()
	}
}

// commit commits a batch and closes it. Pebble cannot be closed while one waits.
func (h *health) commit(b writes) error {
	if why := h.why(); why != nil {
		return errors.Join(why, b.Close())
	}
	h.count(1)
	return h.run(func() error {
		defer h.count(-1)
		return errors.Join(b.Commit(pebble.NoSync), b.Close())
	})
}

func (h *health) count(n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.committing += n
	h.changed.Broadcast()
}

func (h *health) stall(is bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stalled = is
	h.changed.Broadcast()
}

// end lets what is under way end, and reports whether it has: Pebble can then be
// closed. A batch that waits after a failure waits for ever, as does whoever writes
// to a disk that hangs.
func (h *health) end() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.committing > 0 && !h.hangs && !(h.stalled && h.failure != nil) {
		h.changed.Wait()
	}
	if h.committing > 0 || h.hangs {
		return false
	}
	close(h.ended)
	return true
}

// How long a disk may take for a write before that is said, and said again, and
// before it counts as failed.
const (
	slowAfter  = 10 * time.Second
	slowAgain  = 30 * time.Second
	hangsAfter = time.Minute
)

// slow is told every few seconds of a write that takes long.
func (h *health) slow(i vfs.DiskSlowInfo) {
	if i.Duration >= hangsAfter {
		h.mu.Lock()
		h.hangs = true
		h.changed.Broadcast()
		h.mu.Unlock()
		h.fail(&Failure{Path: i.Path, Err: fmt.Errorf("the disk has not answered for %v", i.Duration.Round(time.Second))})
		return
	}
	h.mu.Lock()
	again := time.Since(h.told) >= slowAgain
	if again {
		h.told = time.Now()
	}
	h.mu.Unlock()
	if again {
		h.log.Warn("the disk of the state directory does not answer", "path", i.Path, "operation", i.OpType, "for", i.Duration.Round(time.Second))
	}
}

// plenty is free space of which nothing is said, though a large disk may have less than a tenth of itself left: Pebble tells of
// 10, 5, 3, 2 and 1 percent.
const plenty = 16 << 30

// listener is how Pebble tells of itself.
func listener(h *health) *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: h.background,
		DataCorruption:  h.damaged,
		WriteStallBegin: func(pebble.WriteStallBeginInfo) { h.stall(true) },
		WriteStallEnd:   func() { h.stall(false) },
		LowDiskSpace: func(i pebble.LowDiskSpaceInfo) {
			if i.AvailBytes >= plenty && i.PercentThreshold > 1 {
				return
			}
			h.log.Warn("the disk of the state directory is nearly full: the app will stop when it is", "directory", h.dir,
				"free_bytes", i.AvailBytes, "of_bytes", i.TotalBytes)
		},
	}
}

// Infof implements pebble.Logger.
func (h *health) Infof(format string, args ...any) {
	if h.why() == nil {
		h.log.Debug(fmt.Sprintf(format, args...))
	}
}

// Errorf implements pebble.Logger. What follows from a failure is not worth a line.
func (h *health) Errorf(format string, args ...any) {
	if h.why() == nil {
		h.log.Error(fmt.Sprintf(format, args...))
	}
}

// Fatalf implements pebble.Logger. Pebble calls it where going on could harm what
// is on the disk. It returns, since the process is the user's: nothing is written
// after a failure (see fence), and nobody is given what was read.
func (h *health) Fatalf(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	for _, a := range args {
		if cause, ok := a.(error); ok {
			err = cause
		}
	}
	h.background(err)
}

func (h *health) opened() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open = true
}

// look finds out whether the database's folder is still there, and reports whether
// it is gone.
func (h *health) look() bool {
	_, err := h.fs.Stat(h.folder)
	if errors.Is(err, fs.ErrNotExist) {
		h.fail(&Failure{Path: h.folder, Err: errGone})
		return true
	}
	return false
}
