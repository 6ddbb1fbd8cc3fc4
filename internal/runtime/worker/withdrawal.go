package worker

import (
	"context"
	"sync"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
)

// A task that stops needs a last commit, to tell its readers; see task.Task.Withdraw. If it moves to another worker, that commit must come
// between the assignment and the revocation: before, the worker does not know, and afterwards it would be fenced.

// A revocationGate holds back a revocation until that commit. A worker without uncommitted work allows rebalances, so the goroutine that
// receives the assignment must block them again. The mutex keeps the worker from undoing that on the basis of the previous assignment.
type revocationGate struct{ mu sync.Mutex }

// close is called after an assignment that takes tasks away has been published.
func (g *revocationGate) close(cl *client.Client) {
	g.mu.Lock()
	defer g.mu.Unlock()
	cl.BlockRebalance()
}

// open allows rebalances and returns true, unless a task needs its last commit.
func (g *revocationGate) open(m *taskManager) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m.withdrawReleased(m.session.balancer.Owned()) {
		return false
	}
	m.session.client.AllowRebalance()
	return true
}

// withdrawReleased withdraws the tasks that an assignment takes away, and reports whether any needs a commit.
func (m *taskManager) withdrawReleased(owned assignor.Ownership) (needsCommit bool) {
	for _, g := range owned.Releasing {
		if entry := m.assigned[task.ID(g.Task)]; entry != nil && entry.task != nil && entry.grant == g {
			needsCommit = entry.task.Withdraw() || needsCommit
		}
	}
	return needsCommit
}

// commitLast is the commit after which all tasks stop. Without a broker, a withdrawal would only delay the shutdown of an idle worker.
func (w *Worker) commitLast(ctx context.Context) error {
	if !w.session.client.IsCutOff() {
		for _, t := range w.tasks.running {
			t.Withdraw()
		}
	}
	return w.commit(ctx)
}
