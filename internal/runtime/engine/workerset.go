package engine

import (
	"sync"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/runtime/worker"
)

// workerSet holds the workers of the current round. It is safe for concurrent use.
type workerSet struct {
	mu      sync.Mutex
	workers []*worker.Worker // guarded by mu; empty between rounds
}

// start adds n workers that launch creates and starts. It holds the lock throughout, so no reader sees a partial set.
func (ws *workerSet) start(n int, launch func(i int) *worker.Worker) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for i := range n {
		ws.workers = append(ws.workers, launch(i))
	}
}

// clear removes the workers after they have stopped.
func (ws *workerSet) clear() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.workers = nil
}

// all returns the current workers. The caller must not modify the slice.
func (ws *workerSet) all() []*worker.Worker {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.workers
}

// Owns reports whether a task is assigned to one of the workers, and whether that ownership is confirmed. A process
// that was paused or partitioned from the brokers may have lost the task without noticing.
func (ws *workerSet) Owns(t assignor.Task) (assigned, confirmed bool) {
	for _, w := range ws.all() {
		if assigned, confirmed = w.Owns(task.ID(t)); assigned {
			return assigned, confirmed
		}
	}
	return false, false
}

// RequestViews makes the workers open the store views that queries are waiting for.
func (ws *workerSet) RequestViews() {
	for _, w := range ws.all() {
		w.RequestViews()
	}
}

// wake interrupts the polls of all workers.
func (ws *workerSet) wake() {
	for _, w := range ws.all() {
		w.Wake()
	}
}

// Generation returns the sum of the group generations that the workers have seen. It is used only to detect rebalances.
func (ws *workerSet) Generation() (sum int32) {
	for _, w := range ws.all() {
		sum += w.State().Generation
	}
	return sum
}

// progress returns the number of assigned tasks and whether all of them are done.
func (ws *workerSet) progress() (assigned int, done bool) {
	done = true
	for _, w := range ws.all() {
		s := w.State()
		assigned += s.Tasks
		done = done && s.Assigned && s.Done == s.Tasks
	}
	return assigned, done
}

// rejoin triggers a rebalance through the first worker, whose join metadata describes the instance's local state.
func (ws *workerSet) rejoin() {
	ws.all()[0].Rejoin()
}

// isAssigned reports whether a task is assigned to any of the workers.
func (ws *workerSet) isAssigned(t assignor.Task) bool {
	for _, w := range ws.all() {
		if _, ok := w.Assignment()[task.ID(t)]; ok {
			return true
		}
	}
	return false
}

// hasFirstTask reports whether task 0_0 is assigned to this instance. It selects one instance for app-wide background
// work.
func (ws *workerSet) hasFirstTask() bool {
	for _, w := range ws.all() {
		if w.State().HasFirstTask {
			return true
		}
	}
	return false
}

// anyRunning reports whether any worker has a running task.
func (ws *workerSet) anyRunning() bool {
	for _, w := range ws.all() {
		if w.State().Running > 0 {
			return true
		}
	}
	return false
}

// assignedPartitions returns the store partitions of the assigned tasks. known is false until every worker has an
// assignment.
func (ws *workerSet) assignedPartitions(plan *graph.Plan) (partitions map[storePartition]bool, known bool) {
	partitions = map[storePartition]bool{}
	for _, w := range ws.all() {
		tasks := w.Assignment()
		if tasks == nil {
			return nil, false
		}
		for id := range tasks {
			for _, n := range plan.Subs[id.Sub].Stores {
				partitions[storePartition{n.Name, id.Partition}] = true
			}
		}
	}
	return partitions, true
}
