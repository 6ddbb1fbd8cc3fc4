package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// deploymentCheckInterval is how often a stopped instance looks at the lease and the group. It sees a change of the inventory at once.
const deploymentCheckInterval = time.Second

// deploymentWait is the state of an instance that a deployment has stopped.
type deploymentWait struct {
	engine   *Engine
	tail     *inventory.Tail
	lease    inventory.LeaseTimer
	replaced bool // it has been seen among the replaced releases
}

// awaitDeployment waits, outside the group, until the instance may run again. For a release that has been replaced, that takes a
// rollback. The process stays up, because a supervisor would only restart it.
func (e *Engine) awaitDeployment(ctx context.Context) error {
	e.cfg.Log.Info("stopped by a deployment; waiting for its outcome", "release", e.release())
	e.health.recordRoundEnd()
	e.suspended.Store(true)
	defer e.suspended.Store(false)
	tail, err := e.topicManager.Inventory.Tail()
	if err != nil {
		return err
	}
	defer tail.Close()
	w := &deploymentWait{engine: e, tail: tail}
	for {
		err := w.follow(ctx)
		if _, refused := errors.AsType[*inventory.RefusedError](err); err == nil || refused || errors.Is(err, errRestored) {
			e.health.setPhase("for its workers to start")
			return err
		}
		e.cfg.Log.Debug("cannot follow the deployment in the inventory", "error", err)
		if err := sleep.For(ctx, deploymentCheckInterval); err != nil {
			return err
		}
	}
}

// IsSuspended reports whether a deployment has stopped or replaced the instance.
func (e *Engine) IsSuspended() bool { return e.suspended.Load() }

// IsProcessing reports whether the instance runs all tasks that it was assigned, whatever the state of its databases.
func (e *Engine) IsProcessing() bool { return e.health.ready() == nil && !e.IsSuspended() }

func (w *deploymentWait) follow(ctx context.Context) (err error) {
	e := w.engine
	for err = w.tail.Sync(ctx); err == nil; err = w.tail.PollFor(ctx, deploymentCheckInterval) {
		inv, _ := w.tail.Current()
		if inv.MustWait(e.release()) {
			e.queries.PublishDeployed(e.cfg.Plan, inv)
		}
		switch {
		case !inv.MustWait(e.release()) && w.replaced && w.hasRun(): // its checks of the topics and the inventory are outdated
			return fmt.Errorf("%w: its release was deployed again after another release had run, so the instance's startup checks are out of "+
				"date; start the instance again", errRestored)
		case !inv.MustWait(e.release()):
			e.cfg.Log.Info("the deployment no longer stops this release; resuming")
			return nil
		case slices.Contains(inv.Replaced, e.release()):
			err = w.stayIdle(ctx, inv.Deployed)
		case w.lease.Remaining(inv.Deploying.Lease) > 0:
			e.health.setPhase(phaseIdle)
		case inv.Restoring != nil:
			e.health.setPhase(fmt.Sprintf("for the interrupted deployment %s to be run again", inv.Deploying.ID))
		default:
			err = w.revoke(ctx, inv.Deploying.Lease)
		}
		if err != nil {
			return err
		}
	}
	return err
}

// hasRun reports whether the instance had completed its startup when it was stopped.
func (w *deploymentWait) hasRun() bool { return w.engine.watch != nil }

// revoke ends a lease that has expired, unless it has been renewed meanwhile.
func (w *deploymentWait) revoke(ctx context.Context, expired inventory.Lease) error {
	return w.tail.SetControl(ctx, func(c *inventory.Control) error {
		if c.Deploying != nil && c.Deploying.Lease == expired {
			c.Revoke()
		}
		return nil
	})
}

// stayIdle keeps a replaced instance ready, because an unready pod can block the rollout that removes it. One that has started after
// its release was replaced is ready only while others do the work: the operator may have gone back to it without a rollback.
func (w *deploymentWait) stayIdle(ctx context.Context, last *inventory.Deployment) error {
	e := w.engine
	advice := "a deployment has replaced this release; to return to it, " + savepoint.RollbackRemedy(last).In(e.cfg.Plan.Language())
	if e.bounded {
		return &inventory.RefusedError{Err: errors.New(advice)}
	}
	if !w.replaced {
		w.replaced = true
		level := slog.LevelWarn
		if w.hasRun() { // every successful deployment replaces the instances that it has stopped
			level = slog.LevelInfo
		}
		e.cfg.Log.Log(ctx, level, "this instance stays idle: "+advice)
	}
	if w.hasRun() || hasOtherInstances(ctx, e.cfg, e.admin) {
		e.health.setPhase(phaseIdle)
	} else {
		e.health.setPhase("for a rollback: " + advice)
	}
	return nil
}
