package worker

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
)

// status holds the values that the worker goroutine publishes for other goroutines.
type status struct {
	state      atomic.Pointer[State]                      // never nil
	assignment atomic.Pointer[map[task.ID]assignor.Grant] // the map is immutable once stored
	session    atomic.Pointer[session]                    // nil before the first session
	blockedOn  atomic.Value                               // string; see Worker.BlockedOn
	left       atomic.Bool                                // see Worker.Left
	stayed     atomic.Bool                                // see Worker.Stayed
	pause      atomic.Value                               // string; see Worker.observedPause
	report     atomic.Pointer[reportRequest]              // nil unless a call of Worker.Reports is waiting
}

// State is a snapshot of a worker's assignment and progress.
type State struct {
	Assigned     bool   // the worker has applied a group assignment
	Generation   int32  // group generation of the latest assignment
	Tasks        int    // assigned tasks
	Running      int    // tasks that are open and processing
	HasFirstTask bool   // task 0_0 is assigned to this worker
	Done         int    // tasks that have finished a bounded run and committed
	WaitReason   string // what the worker is waiting for, if it is not ready
	WaitErr      error  // why the awaited operation has failed, if it is being retried
}

// State returns the latest snapshot of the worker's assignment and progress.
func (w *Worker) State() State { return *w.status.state.Load() }

// Assignment returns the tasks assigned to the worker, including those that are still opening. It returns nil before
// the first assignment and after eviction from the group.
func (w *Worker) Assignment() map[task.ID]assignor.Grant {
	if assignment := w.status.assignment.Load(); assignment != nil {
		return *assignment
	}
	return nil
}

// Left reports whether the worker committed all work and left the consumer group at shutdown.
func (w *Worker) Left() bool { return w.status.left.Load() }

// Stayed reports whether the worker committed all work and kept its static group membership at shutdown. Its tasks then
// stay assigned to it until the session times out.
func (w *Worker) Stayed() bool { return w.status.stayed.Load() }

// Heartbeat returns the current State as a pointer that changes with every iteration of the worker's loop. An unchanged
// pointer means that the worker is blocked, for example in a user function.
func (w *Worker) Heartbeat() *State { return w.status.state.Load() }

// Values of BlockedOn, in the order of the shutdown steps.
const (
	forFunctions = "a user function to return"
	forBrokers   = "the brokers to acknowledge the final commit"
	forDisk      = "state to be written to disk"
	forTasks     = "its tasks to be closed"
	forGroup     = "the group coordinator to respond"
)

// BlockedOn describes what a stopping worker is waiting for. It returns "" once Run has returned.
func (w *Worker) BlockedOn() string {
	reason, _ := w.status.blockedOn.Load().(string)
	return reason
}

// waitReason describes why a task is not running yet. cause is the error of the last attempt to start it, if any.
func (m *taskManager) waitReason(id task.ID, entry *assignedTask) (text string, cause error) {
	if retry := m.retries[id]; retry != nil {
		return serdeWaitReason(id), retry.Err
	}
	if !entry.failingSince.IsZero() {
		return fmt.Sprintf("task %v, which has been failing to start since %s",
			id, entry.failingSince.UTC().Format(time.RFC3339)), withHint(entry.lastErr)
	}
	return fmt.Sprintf("task %v to be restored, since %s", id, entry.since.UTC().Format(time.RFC3339)), nil
}

func serdeWaitReason(id task.ID) string {
	return fmt.Sprintf("task %v to recover from a transient serde or service error", id)
}

// setState keeps the readiness check and the task gauges in agreement.
func (m *taskManager) setState(s *State) {
	m.cfg.Metrics.ObserveTaskCounts(s.Tasks, s.Running)
	m.status.state.Store(s)
}

// publishState publishes a new State snapshot and updates the task metrics.
func (m *taskManager) publishState() {
	s := State{
		Assigned:   m.status.assignment.Load() != nil || len(m.cfg.Plan.Subs) == 0, // a client without topics never joins its group
		Generation: m.session.balancer.Owned().Generation, Tasks: len(m.assigned), Running: len(m.running),
	}
	s.HasFirstTask = m.assigned[task.ID{}] != nil
	for id, entry := range m.assigned {
		// done is never reset: a finished task keeps receiving watermark records whenever upstream tasks commit, so all
		// tasks might never be unchanged at the same time.
		if !entry.done && entry.finished() && !entry.task.Changed() {
			entry.done = true
			entry.task.LogPendingTimers()
		}
		if entry.done {
			s.Done++
		}
		isFailing := m.retries[id] != nil || !entry.failingSince.IsZero()
		if entry.task == nil && s.WaitErr == nil && (s.WaitReason == "" || isFailing) {
			s.WaitReason, s.WaitErr = m.waitReason(id, entry)
		}
	}
	for _, t := range m.running {
		if err := m.transientError(t); err != nil {
			s.Running--
			s.WaitReason, s.WaitErr = serdeWaitReason(t.ID), err
		}
	}
	if !s.Assigned {
		s.WaitReason, s.WaitErr = "the group", nil
	}
	m.setState(&s)
	m.cfg.Metrics.Observe(m.running)
	m.cfg.Metrics.ObserveSpill(m.lanes.Spilled(), m.lanes.SpilledTotal())
	m.serveReports()
}
