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

// newStandbys creates the manager of standby replicas. It returns nil for a stateless topology or a bounded run.
func (e *Engine) newStandbys(bounded bool) *standby.Keeper {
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
		Runs: e.isAssigned, Busy: func() bool { return e.restoring.Remaining.Load() > 0 }, Rejoin: e.rejoin,
	})
	e.standbys.Store(k)
	return k
}

// rejoin triggers a rebalance through the first worker, whose join metadata describes the instance's local state.
func (e *Engine) rejoin() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.workers[0].Rejoin()
}

// isAssigned reports whether a task is assigned to any of the workers.
func (e *Engine) isAssigned(t assignor.Task) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, w := range e.workers {
		if _, ok := w.Given()[task.ID(t)]; ok {
			return true
		}
	}
	return false
}
