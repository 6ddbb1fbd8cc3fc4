package worker

import (
	"context"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
)

// ownedCalls holds the MapDurable calls of a task for as long as the worker owns it without interruption. The calls are for
// committed records, so they continue when an abort closes the task, and the reopened task adopts them.
type ownedCalls struct {
	scope  *flow.CallScope
	since  uint64 // Grant.Since; if it changes, another worker may have made the calls and committed their results
	cancel context.CancelFunc
}

// callScope returns the scope for the calls of a task that is starting.
func (m *taskManager) callScope(g assignor.Grant) *flow.CallScope {
	calls, ok := m.calls[task.ID(g.Task)]
	if !ok {
		life, cancel := context.WithCancel(m.session.ctx)
		calls = ownedCalls{flow.NewCallScope(life), g.Since, cancel}
		m.calls[task.ID(g.Task)] = calls
	}
	return calls.scope
}

// cancelCalls cancels the calls of the tasks that are no longer owned, or have failed and will not be reopened.
func (m *taskManager) cancelCalls(owned map[task.ID]assignor.Grant) {
	for id, calls := range m.calls {
		if g, ok := owned[id]; !ok || g.Since != calls.since || m.failed[id] {
			calls.cancel()
			delete(m.calls, id)
		}
	}
}
