package worker

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/dataflow/task"
)

// Turn returns what State does. It is another pointer each time that the worker has come round: one that stays the same
// belongs to a worker that is busy with one thing, as a function that does not return.
func (w *Worker) Turn() *State { return w.state.Load() }

// What a worker that is to end may wait for, in this order.
const (
	forFunctions = "a function of the topology to return"
	forBrokers   = "brokers to take its last commit"
	forDisk      = "the disk to take its state"
	forTasks     = "its tasks to be closed"
	forGroup     = "its group to answer"
)

// EndsAfter says what a worker waits for that is to end; nothing once it has.
func (w *Worker) EndsAfter() string {
	what, _ := w.awaits.Load().(string)
	return what
}

// waitsFor says what a task waits for that does not run yet, and whether it is stuck: it has tried to start, and could not.
func (w *Worker) waitsFor(id task.ID, h *held) (text string, stuck bool) {
	if trouble := w.troubles[id]; trouble != nil {
		return waitsForSerde(id, trouble.Err), true
	}
	if !h.failing.IsZero() {
		return fmt.Sprintf("task %v, which cannot start since %s: %v", id, h.failing.UTC().Format(time.RFC3339), hinted(h.why)), true
	}
	return fmt.Sprintf("task %v to be restored, since %s", id, h.since.UTC().Format(time.RFC3339)), false
}
