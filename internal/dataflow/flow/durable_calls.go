package flow

import "context"

// A CallScope is the lifetime of a task's MapDurable calls. It lasts while a worker owns the task, even if that closes and reopens
// the task after an aborted transaction. It belongs to the worker goroutine, and to one open task at a time.
type CallScope struct {
	Life  context.Context // canceled when the scope ends
	Calls map[int32]any   // the calls of each Durable, by node
}

// NewCallScope returns a scope without calls that ends with life.
func NewCallScope(life context.Context) *CallScope {
	return &CallScope{Life: life, Calls: map[int32]any{}}
}

// CallScope returns Env.Calls, or else a scope that ends with the task.
func (t *Env) CallScope() *CallScope {
	if t.Calls == nil {
		t.Calls = NewCallScope(t.Life)
	}
	return t.Calls
}

// A Durable is an operator that stores records and runs their calls after the commit. Unlike a Holder, it never delays a
// commit or the task's watermark. Instead, the task limits the watermark of the operators downstream of it.
type Durable interface {
	Stateful
	// Ready reports whether Step has work to do.
	Ready() bool
	// Step emits up to limit results and starts calls. It reports whether the task has something to commit.
	Step(c *Context, limit int) (changed bool, err error)
	// NextRetry returns the wall-clock time of the earliest retry, or MaxInt64.
	NextRetry() int64
	// Pending returns the number of stored records.
	Pending() int
	// Full reports whether the task must stop reading input.
	Full() bool
	// Limit returns the highest task watermark that operators downstream in the same task may see, or MaxInt64.
	Limit() int64
	// Carried returns the lowest carried watermark of a pending record as a task watermark, or MaxInt64. It limits the
	// watermark of repartition topics, whose readers have not seen what this task has fired since its last commit.
	Carried() int64
	// Stats takes time linear in the number of pending records.
	Stats() CallStats
}

// CallStats counts the pending records of a Durable.
type CallStats struct {
	Running  int   // the call is in flight
	Retrying int   // the call has failed, and waits for its next attempt
	Queued   int   // the record waits for a commit, an earlier record of its key, or a free slot
	OldestMs int64 // how long the oldest record has been pending
}
