package task

import (
	"cmp"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// CloseStep is the default number of window or timer results emitted before the worker gets a chance to commit.
const CloseStep = 10_000

// Pace sets the maximum number of window or timer results per Step, which the worker lowers when user functions are
// slow. If watch is not nil, it times those functions.
func (t *Task) Pace(closeStep int, watch *flow.Stopwatch) {
	t.scheduler.SetMaxResults(cmp.Or(closeStep, CloseStep))
	t.Env.Watch = watch
}
