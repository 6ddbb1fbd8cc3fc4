package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/state"
)

// localState manages the state directory and its Pebble database: opening, flushing, repair and retention.
type localState struct {
	cfg     *Config
	dir     *directory  // set once at startup
	db      *state.DB   // set once at startup and repaired in place; nil for a stateless topology
	repairs []time.Time // recent corruption repairs; belongs to the goroutine of Engine.Run

	diskFailure atomic.Pointer[state.Failure] // a failure that repair cannot fix; read by health checks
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
		l.cfg.Log.Warn("cannot read the instance ID from the state directory; continuing with a new ID", "directory", l.dir.path,
			"instance", l.cfg.Instance, "cause", l.dir.recordErr)
	}
	if !l.cfg.Plan.HasState() {
		return nil
	}
	l.db, err = state.Open(state.Options{
		Dir: l.dir.path, FS: l.cfg.Replaced.FS, MemoryLimit: memoryLimit, Logger: l.cfg.Log, Owned: l.dir.owned,
	})
	return err
}

var errRepaired = errors.New("corrupt state was discarded from the local disk and must be restored from the changelogs")

// The first corruption within repairWindow discards the affected partitions. The second discards all local state,
// because more may be corrupt. The third stops the app, because the disk is unreliable.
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
	for len(l.repairs) > 0 && now.Sub(l.repairs[0]) > repairWindow {
		l.repairs = l.repairs[1:]
	}
	if len(l.repairs) >= maxRepairs {
		return fmt.Errorf("%w; this is the third corruption within %v, so the disk is unreliable: move the state directory to "+
			"another disk and restart the app, which restores state from the changelogs", failure, now.Sub(l.repairs[0]).Round(time.Second))
	}
	l.repairs = append(l.repairs, now)
	beforeDiscard()
	if err := l.db.Mend(len(l.repairs) > 1); err != nil {
		return err
	}
	return errRepaired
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
