package engine

import (
	"cmp"
	"context"
	"time"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// shutdownFlushTimeout bounds how long tasks keep running during the flush that precedes shutdown.
const shutdownFlushTimeout = 5 * time.Second

// flushBeforeStop returns a context that is canceled once runCtx is done and Pebble's memtables have been flushed.
// Tasks keep running during the flush, which shortens the downtime of a restart because closing the database then has
// little left to write. The caller must call flushed, which waits for the flush, before closing the database.
func (e *Engine) flushBeforeStop(runCtx context.Context, bounded bool) (working context.Context, flushed func()) {
	if e.db == nil || bounded {
		return runCtx, func() {}
	}
	working, cancel := context.WithCancelCause(context.WithoutCancel(runCtx))
	done := make(chan struct{})
	unregister := context.AfterFunc(runCtx, func() {
		defer close(done)
		late := time.AfterFunc(shutdownFlushTimeout, func() { cancel(context.Cause(runCtx)) })
		defer late.Stop()
		_ = e.db.Checkpoint() // watchDB reports disk failures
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
		for sleep.For(ending, cmp.Or(e.cfg.Replaced.StillAfter, slowShutdownInterval)) == nil {
			e.mu.Lock()
			for i, w := range e.workers {
				if what := w.EndsAfter(); what != "" {
					e.cfg.Log.Warn("worker shutdown is still waiting", "worker", workerName(e.cfg.Instance, i), "for", what)
				}
			}
			e.mu.Unlock()
		}
	})
	return func() {
		unregister()
		ended()
	}
}
