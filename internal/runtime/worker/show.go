package worker

import (
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
)

// Show has the worker let others see the state of its tasks, as far as they have asked, as soon as all is committed.
func (w *Worker) Show() {
	w.asked.Store(true)
	w.wake()
}

// A member is what the worker is to its group, in one session.
type member struct {
	client   *client.Client
	balancer *assignor.Balancer
}

// Owns reports whether the worker was given a task, and whether it is sure that nobody else has it yet.
func (w *Worker) Owns(id task.ID) (given, sure bool) {
	grant, given := w.Given()[id]
	m := w.member.Load()
	return given, given && m != nil && m.client.IsMember() && m.balancer.Owned().Holds(grant)
}

// show does so between intervals. While there are intervals, each commit does it too.
func (w *Worker) show() {
	if !w.asked.Swap(false) {
		return
	}
	for _, t := range w.running {
		if t.Show() {
			w.Show() // there is more: let others have their turn first
		}
	}
}
