package engine

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/storage/restore"
	"github.com/weirstream/weir/internal/storage/standby"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// newCopies returns what keeps copies of other instances' state; nil if there is none to be kept, or no time for it.
func (e *Engine) newCopies(bounded bool) *standby.Keeper {
	if !e.cfg.Plan.HasStores() || bounded {
		return nil
	}
	restorer := e.restorer(&restore.Progress{})
	if rate := e.cfg.StandbyRate; rate > 0 {
		restorer.Pace = func(ctx context.Context, bytes int64) error {
			return sleep.For(ctx, time.Duration(float64(bytes)/float64(rate)*float64(time.Second)))
		}
	}
	k := standby.New(standby.Config{
		Plan: e.cfg.Plan, DB: e.db, Topics: e.catalog(), Restorer: restorer, Admin: e.admin, Log: e.cfg.Log,
		Standbys: e.cfg.Standbys, Zone: e.cfg.Zone,
		Runs: e.given, Busy: func() bool { return e.restoring.Remaining.Load() > 0 }, Rejoin: e.rejoin,
	})
	e.copies.Store(k)
	return k
}

// rejoin has the worker join its group again that speaks for the instance.
func (e *Engine) rejoin() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.workers[0].Rejoin()
}

// given reports whether a worker of this instance was given a task.
func (e *Engine) given(t assignor.Task) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, w := range e.workers {
		if _, ok := w.Given()[task.ID(t)]; ok {
			return true
		}
	}
	return false
}
