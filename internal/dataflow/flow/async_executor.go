package flow

import "errors"

// An Executor runs blocking calls asynchronously. Only the task's goroutine calls its methods.
type Executor interface {
	// Go schedules f. Execution may be deferred until Wait is called.
	Go(f func())
	// Wait blocks until a call has completed since the previous Wait. An error fails the task.
	Wait() error
}

// A Holder is an operator that buffers records and queues watermarks in order with them. Downstream windows and timers
// therefore fire at the same point in the stream, however long the records are buffered.
type Holder interface {
	Stateful
	// Held returns the number of buffered records and watermarks.
	Held() int
	// Wait queues a watermark. The operator calls Env.Pass when the watermark reaches the head of the queue.
	Wait(c *Context, watermark int64)
}

// Inline is a synchronous Executor: each Wait runs one scheduled call.
type Inline struct{ calls []func() }

var errNoPendingCalls = errors.New("internal error: the task waited for an asynchronous call, but none is pending; " +
	"report this as a bug in Weir")

// Go implements Executor.
func (e *Inline) Go(f func()) { e.calls = append(e.calls, f) }

// Wait implements Executor.
func (e *Inline) Wait() error {
	if len(e.calls) == 0 {
		return errNoPendingCalls
	}
	f := e.calls[0]
	e.calls = e.calls[1:]
	f()
	return nil
}
