package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/state"
)

// openDB opens the Pebble database if the app is stateful. A database that is too corrupt to open is replaced, provided
// that the directory is known to belong to this app.
func (e *Engine) openDB() (err error) {
	if e.dir.recordErr != nil {
		e.cfg.Log.Warn("cannot read the instance ID from the state directory; continuing with a new ID", "directory", e.dir.path,
			"instance", e.cfg.Instance, "cause", e.dir.recordErr)
	}
	if !e.cfg.Plan.HasState() {
		return nil
	}
	e.db, err = state.Open(state.Options{
		Dir: e.dir.path, FS: e.cfg.Replaced.FS, MemoryLimit: e.memory.pebble, Logger: e.cfg.Log, Owned: e.dir.owned,
	})
	return err
}

// process runs rounds: each loads the global tables and runs the workers. A new round starts from the last commit after
// corrupt state was discarded or the topics matched by a pattern changed. Open transactions have been aborted by then.
func (e *Engine) process(ctx context.Context, bounded bool, end func(string, int32) int64) error {
	for {
		err := e.loadGlobals(ctx)
		round, stop := e.watch2(ctx, bounded)
		if err == nil {
			err = e.runWorkers(round, bounded, end)
		}
		stop()
		if err = e.repair(ctx, err); errors.Is(err, errRepaired) {
			continue
		}
		if more, err := e.shouldRestart(ctx, round, err); !more {
			return err
		}
	}
}

var errRepaired = errors.New("corrupt state was discarded")

// The first corruption within repairWindow discards the affected partitions. The second discards all local state,
// because more may be corrupt. The third stops the app, because the disk is unreliable.
const (
	maxRepairs   = 2
	repairWindow = 24 * time.Hour
)

// repair discards corrupt state and returns errRepaired. If the workers stopped for another reason, it returns that
// error. It calls beforeDiscard first, so that the caller can release everything that uses the database.
func (e *Engine) repair(ctx context.Context, err error) error {
	if e.db == nil || isCrash(err) {
		return err
	}
	failure := e.db.Failure()
	switch {
	case failure == nil:
		return err
	case errors.Is(err, errRunComplete), failure.Damaged && ctx.Err() != nil:
		e.cfg.Log.Warn("local state is incomplete after a storage failure; the next start will restore it from the changelogs", "path", failure.Path, "cause", failure.Cause())
		return cmp.Or(ctx.Err(), err)
	case !failure.Damaged:
		return failure
	}
	now := time.Now()
	for len(e.mended) > 0 && now.Sub(e.mended[0]) > repairWindow {
		e.mended = e.mended[1:]
	}
	if len(e.mended) >= maxRepairs {
		return fmt.Errorf("%w; this is the third corruption within %v, so the disk is unreliable: move the state directory to "+
			"another disk and restart the app, which restores state from the changelogs", failure, now.Sub(e.mended[0]).Round(time.Second))
	}
	e.mended = append(e.mended, now)
	e.phase.Store("for corrupt state to be discarded")
	e.resetRound()
	if err := e.db.Mend(len(e.mended) > 1); err != nil {
		return err
	}
	return errRepaired
}

// resetRound releases the workers and global tables of a finished round.
func (e *Engine) resetRound() {
	e.mu.Lock()
	e.workers = nil
	e.mu.Unlock()
	if e.globals != nil {
		e.globals.Close()
		e.globals = nil
	}
}

// directoryCheckInterval is how often watchDB checks that the state directory still exists.
const directoryCheckInterval = 2 * time.Second

// watchDB blocks until the database fails and returns the failure. It returns nil when ctx is done.
func (e *Engine) watchDB(ctx context.Context) error {
	t := time.NewTicker(directoryCheckInterval)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			e.db.Look()
		case <-e.db.Failed():
			failure := e.db.Failure()
			if !failure.Damaged {
				e.broken.Store(failure)
			}
			return failure
		}
	}
}
