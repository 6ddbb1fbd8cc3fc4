package store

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

	"github.com/weirstream/weir/internal/data/disk"
	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/serde"
)

// An Error is a failure of a state store, as opposed to a problem with the current record. Error policies for records
// do not apply to it.
type Error struct {
	Store     string
	Partition int32
	Doing     string // the operation that failed
	Err       error
}

func (e *Error) Error() string {
	return fmt.Sprintf("store %s, partition %d: cannot %s: %v", e.Store, e.Partition, e.Doing, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// Redacted implements redact.Redactor.
func (e *Error) Redacted() string {
	return fmt.Sprintf("store %s, partition %d: cannot %s: %s", e.Store, e.Partition, redact.Literals(e.Doing), redact.Cause(e.Err))
}

// undecodable returns the error for a stored row that cannot be decoded.
func (p *Partition) undecodable(key string, err error) error {
	if _, transient := errors.AsType[*serde.TemporaryError](err); !transient {
		err = fmt.Errorf("%w; error policies do not apply to stored rows, so if the error is from a serde, deploy a version that decodes "+
			"the value", err)
	}
	return p.fail(fmt.Sprintf("decode the row of key %q", key), err)
}

// storageError wraps a Pebble or disk error and reports it to the health monitor. Serde errors must use fail instead,
// even if they wrap an OS error.
func (p *Partition) storageError(op string, err error) error {
	return p.fail(op, p.db.health.observe(err))
}

// A Failure is a disk error or data corruption that makes the local database unusable.
type Failure struct {
	Dir     string // the state directory
	Path    string // the affected file, if known
	Damaged bool   // true for corruption, which DB.Mend repairs; false for a disk error
	Err     error

	keys keySpan // the affected keys; the zero value means all
}

func (f *Failure) Error() string {
	if f.Damaged {
		return fmt.Sprintf("state directory %s: corrupt file: %s", f.Dir, f.Cause())
	}
	return fmt.Sprintf("state directory %s: %s: %s", f.Dir, f.Cause(), f.advice())
}

func (f *Failure) Unwrap() error { return f.Err }

// Cause returns the underlying error and the affected file on one line.
func (f *Failure) Cause() string {
	cause, _, _ := strings.Cut(f.Err.Error(), "\n")
	if f.Path != "" && !strings.Contains(cause, f.Path) {
		cause = f.Path + ": " + cause
	}
	return cause
}

// advice returns the remedy for a disk error. Losing a state directory never loses committed data.
func (f *Failure) advice() string {
	const (
		restart = "then restart the application"
		resumes = "resumes from the last commit"
		after   = restart + "; it " + resumes
		move    = "use another directory, " + restart
	)
	switch {
	case disk.IsFull(f.Err):
		return "the disk is full: free some space, " + after
	case errors.Is(f.Err, fs.ErrPermission), errors.Is(f.Err, syscall.EROFS):
		return "the directory is not writable; the application " + resumes + remedy.List("grant write access, "+restart, move)
	case errors.Is(f.Err, syscall.EMFILE):
		return "the process has reached its limit of open files: raise it, as with ulimit -n, " + after
	case errors.Is(f.Err, errDirMissing):
		return "it was deleted or its disk was unmounted; restore it if possible, " + after
	}
	return "the application " + resumes + remedy.List("check the disk, "+restart, move)
}

// AtDirectory wraps err with dir, the path of the state directory. An operating system error, such as a full disk, is
// returned as a [*Failure], whose message also tells the user how to recover.
func AtDirectory(dir string, err error) error {
	if isOSError(err) {
		return &Failure{Dir: dir, Err: err}
	}
	return fmt.Errorf("state directory %s: %w", dir, err)
}

var errDirMissing = errors.New("the database directory no longer exists")

// health records the first fatal error of the database, including background errors that Pebble would otherwise retry
// forever. It is safe for concurrent use; mu guards the fields below it.
type health struct {
	dir       string // the state directory
	pebbleDir string
	fs        vfs.FS // a timeoutFS
	log       *slog.Logger

	failed chan struct{} // closed by the first failure
	hung   chan struct{} // closed, under mu and after failed, when a disk operation has exceeded hangsAfter

	closing atomic.Bool // the final flush is done; running compactions are canceled

	committed atomic.Int64 // number of finished batch commits
	flushed   atomic.Int64 // how many of them are known to be durable

	mu          sync.Mutex
	failure     *Failure
	open        bool       // pebble.Open has returned; until then, nothing would release a blocked call
	committing  int        // number of batch commits and ingestions in progress
	draining    bool       // Close waits for them
	ended       bool       // they have finished, and Pebble is being closed
	lastWarning time.Time  // time of the last slow-disk warning
	changed     *sync.Cond // signals changes of the fields above, and of hung
}

func newHealth(dir, folder string, fs vfs.FS, log *slog.Logger) *health {
	h := &health{dir: dir, pebbleDir: folder, log: log, failed: make(chan struct{}), hung: make(chan struct{})}
	h.fs = timeoutFS{fs, h}
	h.changed = sync.NewCond(&h.mu)
	return h
}

// firstFailure returns the recorded failure, or nil.
func (h *health) firstFailure() *Failure {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failure
}

// fail records f if it is the first failure. Later failures are consequences of the first.
func (h *health) fail(f *Failure) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failLocked(f)
}

func (h *health) failLocked(f *Failure) {
	f.Dir = h.dir
	if h.failure == nil {
		h.failure = f
		close(h.failed)
		h.changed.Broadcast()
	}
}

// failHung is fail for a disk that does not respond. It also releases all that wait for the disk.
func (h *health) failHung(f *Failure) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failLocked(f)
	if !h.isHung() {
		close(h.hung)
	}
	h.changed.Broadcast()
}

func (h *health) isHung() bool {
	select {
	case <-h.hung:
		return true
	default:
		return false
	}
}

// classify records err as a failure if it is a disk error or corruption.
func (h *health) classify(err error) {
	info := pebble.ExtractDataCorruptionInfo(err)
	switch {
	case h.checkDirMissing(), h.firstFailure() != nil:
	case info != nil:
		h.onCorruption(*info)
	case pebble.IsCorruptionError(err), isUnreadable(err):
		h.fail(&Failure{Damaged: true, Err: err})
	case isOSError(err):
		h.fail(&Failure{Err: err})
	}
}

// observe classifies err and returns it.
func (h *health) observe(err error) error {
	if err != nil {
		h.classify(err)
	}
	return err
}

// onBackgroundError records a Pebble background error. All are fatal, except a canceled compaction.
func (h *health) onBackgroundError(err error) {
	if errors.Is(err, errClosing) {
		return
	}
	if h.classify(err); h.firstFailure() == nil {
		h.fail(&Failure{Err: err})
	}
}

func (h *health) onCorruption(i pebble.DataCorruptionInfo) {
	if h.checkDirMissing() { // a deleted directory looks like corruption, as every file is missing
		return
	}
	h.fail(&Failure{Path: i.Path, Damaged: true, Err: i.Details, keys: keySpan{i.Bounds.Start, i.Bounds.End.Key}})
}

// isOSError reports whether err comes from a system call.
func isOSError(err error) bool {
	var errno syscall.Errno
	return errors.As(err, &errno)
}

// isUnreadable reports whether err is a read I/O error, such as a bad sector. It counts as corruption, because
// rewritten data goes to other sectors.
func isUnreadable(err error) bool {
	var path *fs.PathError
	return disk.IsDeviceError(err) && errors.As(err, &path) && strings.HasPrefix(path.Op, "read")
}

// wait calls f, a Pebble call that may block on background work. It returns early if the database fails, because f
// would then block forever.
func (h *health) wait(f func() error) error {
	if failure := h.firstFailure(); failure != nil {
		return failure
	}
	return h.run(f)
}

// flush starts a flush and waits for it. Pebble's own Flush would keep its goroutine, and the database, forever after a failure.
func (h *health) flush(start func() (done <-chan struct{}, _ error)) error {
	if failure := h.firstFailure(); failure != nil {
		return failure
	}
	h.addCommitting(1) // starting a flush can enter a write stall, as a commit can
	counted := func() (<-chan struct{}, error) {
		defer h.addCommitting(-1)
		return start()
	}
	return h.run(func() error {
		done, err := counted()
		if err != nil {
			return err
		}
		select {
		case <-done:
		case <-h.failed:
		}
		return nil
	})
}

// run returns the error of f, or the failure of the database. A success of f proves nothing after a failure: see failStopFS.
func (h *health) run(f func() error) error {
	done := make(chan error, 1)
	go func() {
		defer h.recoverIfFailed()
		done <- f()
	}()
	select {
	case err := <-done:
		if err != nil {
			return h.observe(err)
		}
	case <-h.failed:
	}
	if failure := h.firstFailure(); failure != nil {
		return failure
	}
	return nil
}

// recoverIfFailed, when deferred, suppresses a Pebble panic after a failure. The call has been abandoned by then, and
// may start after the database is closed.
func (h *health) recoverIfFailed() {
	if h.firstFailure() != nil {
		_ = recover()
	}
}

// commit commits and closes a batch. Commits are counted because Pebble cannot be closed while one is blocked.
func (h *health) commit(b pebbleBatch) error {
	if failure := h.firstFailure(); failure != nil {
		return errors.Join(failure, b.Close())
	}
	h.addCommitting(1)
	return h.run(func() error {
		defer h.addCommitting(-1)
		defer h.committed.Add(1)
		return errors.Join(b.Commit(pebble.NoSync), b.Close())
	})
}

// ingest is wait for an ingestion, which can wait for a flush as a commit can.
func (h *health) ingest(f func() error) error {
	if failure := h.firstFailure(); failure != nil {
		return failure
	}
	h.addCommitting(1)
	return h.run(func() error {
		defer h.addCommitting(-1)
		return f()
	})
}

func (h *health) addCommitting(n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.committing += n
	h.changed.Broadcast()
}

// drainTimeout limits the wait for the commits of a failed database. It suffices to discard all memtables.
const drainTimeout = 10 * time.Second

// drain waits for commits in progress and reports whether they finished, so that Pebble can be closed. They never finish if the disk
// hangs, or if they wait for a compaction after a failure.
func (h *health) drain() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.committing > 0 && h.failure == nil {
		h.changed.Wait()
	}
	h.draining = true
	h.changed.Broadcast()
	defer time.AfterFunc(drainTimeout, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.draining = false
		h.changed.Broadcast()
	}).Stop()
	for h.committing > 0 && h.draining && !h.isHung() {
		h.changed.Wait()
	}
	h.draining, h.ended = false, h.committing == 0 && !h.isHung()
	h.changed.Broadcast()
	return h.ended
}

// awaitClose holds up the background work of a failed database until Pebble is closed, and then returns true. A flush continues earlier,
// with false, when drain needs it.
func (h *health) awaitClose(isFlush bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.open && !h.ended {
		if isFlush && h.draining {
			return false
		}
		h.changed.Wait()
	}
	return true
}

// Thresholds for slow disk operations: first warning, repeated warning, and failure.
const (
	slowAfter        = 10 * time.Second
	slowWarnInterval = 30 * time.Second
	hangsAfter       = time.Minute
)

// onSlowDisk is called every few seconds while a disk operation is slow.
func (h *health) onSlowDisk(i vfs.DiskSlowInfo) {
	if i.Duration >= hangsAfter {
		h.failHung(&Failure{Path: i.Path, Err: fmt.Errorf("the disk has not responded for %v", i.Duration.Round(time.Second))})
		return
	}
	h.mu.Lock()
	shouldLog := time.Since(h.lastWarning) >= slowWarnInterval
	if shouldLog {
		h.lastWarning = time.Now()
	}
	h.mu.Unlock()
	if shouldLog {
		h.log.Warn("state directory disk is not responding", "path", i.Path, "operation", i.OpType, "for", i.Duration.Round(time.Second))
	}
}

// ampleFreeBytes is the free space above which low-space warnings are suppressed until 1% is left. Pebble reports at
// 10, 5, 3, 2 and 1%, which is too early for a large disk.
const ampleFreeBytes = 16 << 30

// listener routes Pebble events to h.
func listener(h *health) *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: h.onBackgroundError,
		DataCorruption:  h.onCorruption,
		LowDiskSpace: func(i pebble.LowDiskSpaceInfo) {
			if i.AvailBytes >= ampleFreeBytes && i.PercentThreshold > 1 {
				return
			}
			h.log.Warn("state directory disk is nearly full; the application will stop when it runs out of space", "directory", h.dir,
				"free_bytes", i.AvailBytes, "of_bytes", i.TotalBytes)
		},
	}
}

// Infof implements pebble.Logger.
func (h *health) Infof(format string, args ...any) {
	if h.firstFailure() == nil {
		h.log.Debug(fmt.Sprintf(format, args...))
	}
}

// Errorf implements pebble.Logger. Follow-up errors after a failure are not logged.
func (h *health) Errorf(format string, args ...any) {
	if h.firstFailure() == nil {
		h.log.Error(fmt.Sprintf(format, args...))
	}
}

// Fatalf implements pebble.Logger. Pebble calls it when continuing could corrupt data. It records a failure and
// returns, because a library must not exit the process. This is safe: after a failure nothing is written (see
// failStopFS) and no read result is used.
func (h *health) Fatalf(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	for _, a := range args {
		if cause, ok := a.(error); ok {
			err = cause
		}
	}
	h.onBackgroundError(err)
}

func (h *health) markOpen() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open = true
}

func (h *health) isOpen() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.open
}

// checkDirMissing reports whether the Pebble directory is missing, and records a failure if so.
func (h *health) checkDirMissing() bool {
	_, err := h.fs.Stat(h.pebbleDir)
	if errors.Is(err, fs.ErrNotExist) {
		h.fail(&Failure{Path: h.pebbleDir, Err: errDirMissing})
		return true
	}
	return false
}
