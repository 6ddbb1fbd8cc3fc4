package task

import (
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Pace sets the maximum number of window or timer results per Step, which the worker lowers when user functions are
// slow. If watch is not nil, it times those functions.
func (t *Task) Pace(closeStep int, watch *flow.Stopwatch) {
	t.cfg.CloseStep, t.flow.Watch = closeStep, watch
}

// Waited returns the total time that the task has been blocked on asynchronous calls.
func (t *Task) Waited() time.Duration { return t.flow.Waited }

// Emitting returns the estimated time spent forwarding results and updates since the previous call.
func (t *Task) Emitting() time.Duration { return t.flow.Emitted.Take() }
