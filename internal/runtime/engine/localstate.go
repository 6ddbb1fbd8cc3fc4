package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/store"
)

// localState manages the state directory and its Pebble database: opening, flushing, repair and retention.
type localState struct {
	cfg     *Config
	dir     *directory   // set once at startup
	db      *store.DB    // set once at startup and repaired in place; nil for a stateless topology
	repairs []pastRepair // recent corruption repairs; belongs to the goroutine of Engine.Run

	diskFailure atomic.Pointer[store.Failure] // a failure that repair cannot fix; read by health checks
}

// lockDirectory opens and locks the state directory, which determines the instance ID.
func (l *localState) lockDirectory() (err error) {
	l.dir, err = openDirectory(l.cfg.Replaced.FS, l.cfg.StateDir, l.cfg.Plan.App, l.cfg.Instance, l.cfg.Workers)
	return err
}

// openDB opens the Pebble database if the app is stateful. A database that is too corrupt to open is replaced, provided
// that the directory is known to belong to this app.
func (l *localState) openDB(memoryLimit int64) (err error) {
	if l.dir.recordErr != nil {
		l.cfg.Log.Warn("cannot read the instance ID from the state directory; continuing with a new ID, unless one is "+
			"configured; the state is kept, but the old ID's tasks may pause until its session times out", "directory", l.dir.path,
			"instance", l.cfg.Instance, "cause", l.dir.recordErr)
	}
	if !l.cfg.Plan.HasState() {
		return nil
	}
	l.db, err = store.Open(store.Options{
		Dir: l.dir.path, FS: l.cfg.Replaced.FS, MemoryLimit: memoryLimit, Logger: l.cfg.Log, Owned: l.dir.owned,
	})
	return err
}

var errRepaired = errors.New("corrupt state was discarded from the local disk and must be restored from the changelogs")

type pastRepair struct {
	at      time.Time
	failure *store.Failure
}

// The first corruption of a partition within repairWindow discards that partition. Those of other partitions do not count, because one
// event can damage many files. The second is in data that was just rewritten, and discards all local state. The third stops the app,
// because the disk is unreliable.
const (
	maxRepairs   = 2
	repairWindow = 24 * time.Hour
)

// repair discards corrupt state and returns errRepaired. If the workers stopped for another reason, it returns that
// error. It calls beforeDiscard first, so that the caller can release everything that uses the database.
func (l *localState) repair(ctx context.Context, err error, beforeDiscard func()) error {
	if l.db == nil || isCrash(err) {
		return err
	}
	failure := l.db.Failure()
	switch {
	case failure == nil:
		return err
	case errors.Is(err, errRunComplete), failure.Damaged && ctx.Err() != nil:
		l.cfg.Log.Warn("local state is incomplete after a storage failure; the next start will restore it from the changelogs",
			"path", failure.Path, "cause", failure.Cause())
		return cmp.Or(ctx.Err(), err)
	case !failure.Damaged:
		return failure
	}
	now := time.Now()
	for len(l.repairs) > 0 && now.Sub(l.repairs[0].at) > repairWindow {
		l.repairs = l.repairs[1:]
	}
	earlier := slices.DeleteFunc(slices.Clone(l.repairs), func(r pastRepair) bool { return !r.failure.SharesPartitionsWith(failure) })
	if len(earlier) >= maxRepairs {
		return fmt.Errorf("%w; this is the third corruption within %v, so the disk is unreliable: move the state directory to "+
			"another disk and restart the app, which restores state from the changelogs", failure, now.Sub(earlier[0].at).Round(time.Second))
	}
	everything := len(earlier) > 0
	if everything {
		failure = &store.Failure{} // without a place, it counts for all partitions
	}
	l.repairs = append(l.repairs, pastRepair{now, failure})
	beforeDiscard()
	if err := l.db.Mend(everything); err != nil {
		return err
	}
	return errRepaired
}

// freeBytes returns the space that the state directory's file system has left for this process.
func (l *localState) freeBytes() (uint64, error) {
	usage, err := cmp.Or(l.cfg.Replaced.FS, vfs.Default).GetDiskUsage(l.dir.path)
	return usage.AvailBytes, err
}

// directoryCheckInterval is how often watchDB checks that the state directory still exists.
const directoryCheckInterval = 2 * time.Second

// watchDB blocks until the database fails and returns the failure. It returns nil when ctx is done.
func (l *localState) watchDB(ctx context.Context) error {
	t := time.NewTicker(directoryCheckInterval)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			l.db.Look()
		case <-l.db.Failed():
			failure := l.db.Failure()
			if !failure.Damaged {
				l.diskFailure.Store(failure)
			}
			return failure
		}
	}
}

// flushPeriodically flushes Pebble's memtables. Pebble runs without a WAL, so a crash loses unflushed writes.
func (l *localState) flushPeriodically(ctx context.Context) error {
	t := time.NewTicker(max(l.cfg.CheckpointAge/2, time.Millisecond))
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			if err := l.db.Checkpoint(); err != nil {
				return fmt.Errorf("cannot flush state to disk: %w", err)
			}
		}
	}
}
