package worker

import (
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
)

// RequestViews makes the worker open the store views that queries are waiting for, as soon as it has no uncommitted
// work.
func (w *Worker) Show() {
	w.viewsRequested.Store(true)
	w.wake()
}

// A member is what the worker is to its group, in one session.
type member struct {
	client   *client.Client
	balancer *assignor.Balancer
}

// Owns reports whether a task is assigned to the worker, and whether the worker's group membership is recent enough to
// rule out another owner.
func (w *Worker) Owns(id task.ID) (assigned, confirmed bool) {
	grant, assigned := w.Given()[id]
	m := w.member.Load()
	return assigned, assigned && m != nil && m.client.IsMember() && m.balancer.Owned().Holds(grant)
}

// openViews serves RequestViews while there is no uncommitted work. Under load, each commit opens the requested views
// instead.
func (w *Worker) openViews() {
	if !w.viewsRequested.Swap(false) {
		return
	}
	for _, t := range w.running {
		if t.Show() {
			w.Show() // continue in the next loop iteration, so that other work can run
		}
	}
}
