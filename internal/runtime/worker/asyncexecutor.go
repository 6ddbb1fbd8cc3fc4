package worker

import (
	"context"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// asyncExecutor runs each asynchronous call in its own goroutine. The caller limits concurrency.
type asyncExecutor struct {
	ctx       context.Context // canceled when the task closes
	completed chan struct{}
}

func newExecutor(ctx context.Context) flow.Executor {
	return &asyncExecutor{ctx: ctx, completed: make(chan struct{}, 1)}
}

// Go implements flow.Executor.
func (e *asyncExecutor) Go(f func()) {
	go func() {
		f()
		select {
		case e.completed <- struct{}{}:
		default: // a notification is already pending
		}
	}()
}

// Wait implements flow.Executor.
func (e *asyncExecutor) Wait() error {
	select {
	case <-e.completed:
		return nil
	case <-e.ctx.Done():
		return e.ctx.Err()
	}
}
