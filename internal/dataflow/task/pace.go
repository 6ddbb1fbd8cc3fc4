package task

import (
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Pace says how a worker wants to be kept in time. A closing emits closeStep
// results before Step returns: fewer than CloseStep where they lead to functions
// that take long. A stopwatch measures users' functions, unless it is nil.
func (t *Task) Pace(closeStep int, watch *flow.Stopwatch) {
	t.cfg.CloseStep, t.flow.Watch = closeStep, watch
}

// Waited is how long the task has waited for calls that run beside it, in all.
func (t *Task) Waited() time.Duration { return t.flow.Waited }

// Emitting is about how long results and updates took that were handed on since it was last called.
func (t *Task) Emitting() time.Duration { return t.flow.Emitted.Take() }
