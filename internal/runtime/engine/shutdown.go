package engine

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// shutdownFlushTimeout bounds how long tasks keep running during the flush that precedes shutdown.
const shutdownFlushTimeout = 5 * time.Second

// flushBeforeStop returns a context that is canceled once runCtx is done and Pebble's memtables have been flushed.
// Tasks keep running during the flush, which shortens the downtime of a restart because closing the database then has
// little left to write. The caller must call flushed, which waits for the flush, before closing the database.
func (l *localState) flushBeforeStop(runCtx context.Context, bounded bool) (working context.Context, flushed func()) {
	if l.db == nil || bounded {
		return runCtx, func() {}
	}
	working, cancel := context.WithCancelCause(context.WithoutCancel(runCtx))
	done := make(chan struct{})
	unregister := context.AfterFunc(runCtx, func() {
		defer close(done)
		late := time.AfterFunc(shutdownFlushTimeout, func() { cancel(context.Cause(runCtx)) })
		defer late.Stop()
		_ = l.db.Checkpoint() // watchDB reports disk failures
		cancel(context.Cause(runCtx))
	})
	return working, func() {
		if cancel(nil); !unregister() {
			<-done
		}
	}
}

// slowShutdownInterval is the delay before, and between, warnings about a slow shutdown.
const slowShutdownInterval = 5 * time.Second

// logSlowShutdown periodically logs what each worker is waiting for, from when ctx is done until stop is called. The
// log then explains why a supervisor had to kill the process.
func (e *Engine) logSlowShutdown(ctx context.Context) (stop func()) {
	ending, ended := context.WithCancel(context.WithoutCancel(ctx))
	unregister := context.AfterFunc(ctx, func() {
		for sleep.For(ending, cmp.Or(e.cfg.Replaced.StuckAfter, slowShutdownInterval)) == nil {
			for i, w := range e.workers.all() {
				if what := w.BlockedOn(); what != "" {
					e.cfg.Log.Warn("worker shutdown is still waiting for a blocked operation to finish; if you kill the process, "+
						"the next start resumes from the last commit",
						"worker", workerName(e.cfg.Instance, i), "for", what)
				}
			}
		}
	})
	return func() {
		unregister()
		ended()
	}
}

// Leave makes the instance leave the consumer group at shutdown, so that its tasks are reassigned immediately.
func (e *Engine) Leave() { e.leaving.Store(true) }

// keepMembership returns the function that decides whether a stopping worker keeps its static membership. If it does, a
// restart within the session timeout gets the same tasks back without a rebalance. An instance leaves the group if its
// ID will not survive the restart, or if it is the last instance.
func (e *Engine) keepMembership(runCtx context.Context) func(context.Context) bool {
	return func(ctx context.Context) bool {
		restarting := errors.Is(context.Cause(runCtx), errMatchChanged) // new topics invalidate the assignment
		return runCtx.Err() != nil && !restarting && !e.bounded && !e.leaving.Load() &&
			e.local.dir.stableID && hasOtherInstances(ctx, e.cfg, e.admin)
	}
}

// describeGroupTimeout bounds a DescribeGroups request. If it expires during shutdown, the worker leaves the group.
const describeGroupTimeout = time.Second

// hasOtherInstances reports whether the group has members from other instances.
func hasOtherInstances(ctx context.Context, cfg *Config, admin *kadm.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, describeGroupTimeout)
	defer cancel()
	groups, err := admin.DescribeGroups(ctx, cfg.Plan.App)
	if err != nil {
		return false
	}
	for _, m := range groups[cfg.Plan.App].Members {
		if m.InstanceID != nil && !strings.HasPrefix(*m.InstanceID, cfg.Instance+".") {
			return true
		}
	}
	return false
}

// logStopped logs how the run ended. The workers have already logged any shutdown failures.
func (e *Engine) logStopped() {
	left, stayed := true, true
	for _, w := range e.workers.all() {
		left, stayed = left && w.Left(), stayed && (w.Stayed() || w.Left())
	}
	text, attrs := "stopped", []any{"app", e.cfg.Plan.App, "instance", e.cfg.Instance}
	switch {
	case left:
		text = "stopped: committed, left the group"
	case stayed:
		text = "stopped: committed; tasks stay assigned to this instance until its session times out"
		attrs = append(attrs, "session", e.cfg.SessionTimeout)
	}
	e.cfg.Log.Info(text, attrs...)
}

// close releases all resources, and adds its errors to the result of the run. After a simulated crash it writes nothing to disk.
func (e *Engine) close(result error, crashed bool) error {
	errs := []error{e.deployment.finish(result)}
	e.lag.suspend()
	if e.globals != nil {
		e.globals.Close()
	}
	if e.metrics != nil {
		e.metrics.Close()
	}
	if e.local.db != nil && !crashed {
		errs = append(errs, e.local.db.Close())
	}
	if e.admin != nil {
		e.admin.Close()
	}
	if e.local.dir != nil {
		if !crashed && (e.local.db == nil || e.local.db.Failure() == nil) { // a write to a failed disk may hang
			e.local.dir.recordExit(errors.Join(errs...))
		}
		errs = append(errs, e.local.dir.close())
	}
	return errors.Join(errs...)
}

func isCrash(err error) bool {
	var crash *checkpoint.CrashError
	return errors.As(err, &crash)
}
