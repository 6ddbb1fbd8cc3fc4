package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/state"
)

// openState opens the database of the state directory, if the app has state. One
// that is too damaged to be opened is replaced, if the directory is certain to be
// this app's.
func (e *Engine) openState() (err error) {
	if e.dir.illegible != nil {
		e.cfg.Log.Warn("the state directory does not say whose it is any more: the instance goes on under a new id", "directory", e.dir.path,
			"instance", e.cfg.Instance, "cause", e.dir.illegible)
	}
	if !e.cfg.Plan.HasState() {
		return nil
	}
	e.db, err = state.Open(state.Options{
		Dir: e.dir.path, FS: e.cfg.Replaced.FS, MemoryLimit: e.memory.pebble, Logger: e.cfg.Log, Owned: e.dir.owned,
	})
	return err
}

// process reads global tables and runs the workers, and does so anew when damaged
// state was thrown away: what the open transactions held is aborted by then, and all
// goes on from the last commit.
func (e *Engine) process(ctx context.Context, bounded bool, end func(string, int32) int64) error {
	for {
		err := e.loadGlobals(ctx)
		round, stop := e.round(ctx, bounded)
		if err == nil {
			err = e.runWorkers(round, bounded, end)
		}
		stop()
		if err = e.mend(ctx, err); errors.Is(err, errMended) {
			continue
		}
		if more, err := e.again(ctx, round, err); !more {
			return err
		}
	}
}

var errMended = errors.New("damaged state was thrown away")

// The second time in a day that state is damaged, all of it is thrown away: more may
// be damaged. The third time, the disk is not to be trusted with more.
const (
	mostMends   = 2
	mendsWithin = 24 * time.Hour
)

// mend throws damaged state away, and then returns errMended. If something else
// ended the workers, it returns that.
func (e *Engine) mend(ctx context.Context, err error) error {
	if e.db == nil || isCrash(err) {
		return err
	}
	why := e.db.Failure()
	switch {
	case why == nil:
		return err
	case errors.Is(err, errEnded), why.Damaged && ctx.Err() != nil:
		e.cfg.Log.Warn("state could not be kept whole; the next start restores it from its changelogs", "path", why.Path, "cause", why.Cause())
		return cmp.Or(ctx.Err(), err)
	case !why.Damaged:
		return why
	}
	now := time.Now()
	for len(e.mended) > 0 && now.Sub(e.mended[0]) > mendsWithin {
		e.mended = e.mended[1:]
	}
	if len(e.mended) >= mostMends {
		return fmt.Errorf("%w; that is the third time within %v, so the disk cannot be trusted: choose another for the state directory, "+
			"and start the app again: it restores state from its changelogs", why, now.Sub(e.mended[0]).Round(time.Second))
	}
	e.mended = append(e.mended, now)
	e.phase.Store("for damaged state to be thrown away")
	e.clear()
	if err := e.db.Mend(len(e.mended) > 1); err != nil {
		return err
	}
	return errMended
}

// clear forgets what one round of workers has used, so that another can begin.
func (e *Engine) clear() {
	e.mu.Lock()
	e.workers = nil
	e.mu.Unlock()
	if e.globals != nil {
		e.globals.Close()
		e.globals = nil
	}
}

// lookEvery is how often it is looked whether the state directory is still there.
const lookEvery = 2 * time.Second

// watchState returns why the database cannot go on, as soon as it cannot.
func (e *Engine) watchState(ctx context.Context) error {
	t := time.NewTicker(lookEvery)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			e.db.Look()
		case <-e.db.Failed():
			why := e.db.Failure()
			if !why.Damaged {
				e.broken.Store(why)
			}
			return why
		}
	}
}
