package flow

import "errors"

// An Executor runs calls that wait beside the task's goroutine. It is used by
// that goroutine.
type Executor interface {
	// Go runs f, at the latest while somebody waits.
	Go(f func())
	// Wait returns when a call has ended since it was last called. An error ends
	// the task.
	Wait() error
}

// A Holder is a Stateful that holds records back, and time with them: what is due
// below it between two records is closed between them, however long they wait.
type Holder interface {
	Stateful
	// Held is how much waits.
	Held() int
	// Wait lets a watermark take its place behind what waits. When it is its turn,
	// the operator calls Task.Pass.
	Wait(c *Context, watermark int64)
}

// Inline is an Executor that runs calls one by one, when they are waited for.
type Inline struct{ calls []func() }

var errNothingRuns = errors.New("nothing runs that could be waited for")

// Go implements Executor.
func (e *Inline) Go(f func()) { e.calls = append(e.calls, f) }

// Wait implements Executor.
func (e *Inline) Wait() error {
	if len(e.calls) == 0 {
		return errNothingRuns
	}
	f := e.calls[0]
	e.calls = e.calls[1:]
	f()
	return nil
}
