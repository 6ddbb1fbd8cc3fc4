package worker

import "github.com/weirstream/weir/internal/dataflow/task"

// RequestViews makes the worker open the store views that queries are waiting for, as soon as it has no uncommitted
// work.
func (w *Worker) RequestViews() {
	w.viewsRequested.Store(true)
	w.waker.wake()
}

// Owns reports whether a task is assigned to the worker, and whether the worker's group membership is recent enough to
// rule out another owner.
func (w *Worker) Owns(id task.ID) (assigned, confirmed bool) {
	grant, assigned := w.Assignment()[id]
	s := w.status.session.Load()
	return assigned, assigned && s != nil && s.client.IsMember() && s.balancer.Owned().Holds(grant)
}

// openViews serves RequestViews while there is no uncommitted work. Under load, each commit opens the requested views
// instead.
func (w *Worker) openViews() {
	if !w.viewsRequested.Swap(false) {
		return
	}
	for _, t := range w.tasks.running {
		if t.Show() {
			w.RequestViews() // continue in the next loop iteration, so that other work can run
		}
	}
}
