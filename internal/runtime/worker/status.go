package worker

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/dataflow/task"
)

// Heartbeat returns the current State as a pointer that changes with every iteration of the worker's loop. An unchanged
// pointer means that the worker is blocked, for example in a user function.
func (w *Worker) Turn() *State { return w.state.Load() }

// Values of BlockedOn, in the order of the shutdown steps.
const (
	forFunctions = "a user function to return"
	forBrokers   = "the brokers to acknowledge the final commit"
	forDisk      = "state to be written to disk"
	forTasks     = "its tasks to be closed"
	forGroup     = "the group coordinator to respond"
)

// BlockedOn describes what a stopping worker is waiting for. It returns "" once Run has returned.
func (w *Worker) EndsAfter() string {
	reason, _ := w.awaits.Load().(string)
	return reason
}

// waitReason describes why a task is not running yet. stuck is true if an attempt to start it has failed.
func (w *Worker) waitReason(id task.ID, entry *assignedTask) (text string, stuck bool) {
	if retry := w.troubles[id]; retry != nil {
		return serdeWaitReason(id, retry.Err), true
	}
	if !entry.failingSince.IsZero() {
		return fmt.Sprintf("task %v, which has been failing to start since %s: %v", id, entry.failingSince.UTC().Format(time.RFC3339), withHint(entry.lastErr)), true
	}
	return fmt.Sprintf("task %v to be restored, since %s", id, entry.since.UTC().Format(time.RFC3339)), false
}
