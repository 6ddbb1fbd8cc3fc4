package engine

import (
	"cmp"
	"context"
	"time"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// flushPatience bounds for how long a stop lets tasks go on while state is flushed.
const flushPatience = 5 * time.Second

// flushFirst returns a context that ends after asked does: once what Pebble has in memory is on disk. Tasks go on meanwhile, and
// stand still for less: the state is closed after they have stopped, and before the instance can be started again. flushed waits
// for that, and is to be called before the state is closed.
func (e *Engine) flushFirst(asked context.Context, bounded bool) (working context.Context, flushed func()) {
	if e.db == nil || bounded {
		return asked, func() {}
	}
	working, cancel := context.WithCancelCause(context.WithoutCancel(asked))
	done := make(chan struct{})
	forget := context.AfterFunc(asked, func() {
		defer close(done)
		late := time.AfterFunc(flushPatience, func() { cancel(context.Cause(asked)) })
		defer late.Stop()
		_ = e.db.Checkpoint() // whoever watches the disk says what is wrong with it
		cancel(context.Cause(asked))
	})
	return working, func() {
		if cancel(nil); !forget() {
			<-done
		}
	}
}

// lateAfter is how long workers may take to end until it is said what they wait for, and until that is said again.
const lateAfter = 5 * time.Second

// tellOfLate says what workers wait for that do not end soon after ctx has, until the function that it returns is called: who finds
// that the app was killed would look for the reason in vain.
func (e *Engine) tellOfLate(ctx context.Context) (stop func()) {
	ending, ended := context.WithCancel(context.WithoutCancel(ctx))
	forget := context.AfterFunc(ctx, func() {
		for sleep.For(ending, cmp.Or(e.cfg.Replaced.StillAfter, lateAfter)) == nil {
			e.mu.Lock()
			for i, w := range e.workers {
				if what := w.EndsAfter(); what != "" {
					e.cfg.Log.Warn("a worker is to end, and waits", "worker", workerName(e.cfg.Instance, i), "for", what)
				}
			}
			e.mu.Unlock()
		}
	})
	return func() {
		forget()
		ended()
	}
}
