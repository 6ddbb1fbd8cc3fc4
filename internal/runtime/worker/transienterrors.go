package worker

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// A serde or an external service can fail transiently while a record is processed, a window closes, a commit runs or
// rows are written to Pebble. The worker then aborts the transaction and reopens the task after a backoff, during which
// the other tasks continue. A transient failure to deserialize an input record is retried inside the task and needs no
// abort. MapDurable calls keep running across an abort; see ownedCalls.

// handleTransient recovers from a transient task error by aborting and reopening the tasks. It returns other errors
// unchanged.
func (w *Worker) handleTransient(ctx context.Context, err error) error {
	var taskErr *taskError
	if !flow.IsTransient(err) || !errors.As(err, &taskErr) {
		return err
	}
	if ctx.Err() != nil {
		return abortIfTransient(err) // shutting down; the task's next owner reprocesses the input
	}
	if _, shouldLog := w.tasks.recordFailure(taskErr.id, taskErr.err); shouldLog {
		w.cfg.Log.Warn("transient serde or service error; reprocessing from the last committed offsets until the error "+
			"stops; if it lasts, fix its cause", "task", taskErr.id, "worker", w.cfg.Client.Instance, "error", taskErr.err)
	}
	w.cfg.Metrics.Aborts.Inc()
	w.pace.shrinkInterval()
	if rerr := w.abortAndReopen(ctx); rerr != nil {
		return errors.Join(err, rerr)
	}
	return nil
}

// A taskRetry is the state of a task that has not recovered from a transient error.
type taskRetry struct {
	flow.Backoff
	at time.Time // when it may open again
}

// remainingBackoff returns how long a task must wait before it opens. An abort reopens all tasks, so two that fail would otherwise end
// each other's backoff.
func (m *taskManager) remainingBackoff(id task.ID) time.Duration {
	if retry := m.retries[id]; retry != nil {
		return max(time.Until(retry.at), 0)
	}
	return 0
}

// recordFailure records a transient task error, and returns the backoff and whether to log the error.
func (m *taskManager) recordFailure(id task.ID, err error) (backoff time.Duration, shouldLog bool) {
	if m.retries[id] == nil {
		m.retries[id] = &taskRetry{}
	}
	backoff, shouldLog = m.retries[id].RecordFailure(err, time.Now().UnixMilli())
	m.retries[id].at = time.Now().Add(backoff)
	return backoff, shouldLog
}

// abortIfTransient wraps a transient error in checkpoint.NotCommittedError, so that it is handled as a failed commit.
func abortIfTransient(err error) error {
	if !flow.IsTransient(err) {
		return err
	}
	return &checkpoint.NotCommittedError{Err: err}
}

// wrapIfTransient attributes a transient serde error to t. Other state errors, such as disk failures, are not specific
// to a task.
func wrapIfTransient(t *task.Task, err error) error {
	if !flow.IsTransient(err) {
		return err
	}
	return wrapTaskError(t, err)
}

// transientError returns the transient error from which a running task has not recovered yet, or nil.
func (m *taskManager) transientError(t *task.Task) error {
	retry := m.retries[t.ID]
	switch {
	case t.Suspended() && m.cfg.Control.UserPause() != "": // it does not retry, so the error would outlast its cause
		return nil
	case t.TransientError() != nil:
		return t.TransientError()
	case retry == nil:
		return nil
	case t.Changed() || !isCaughtUp(t):
		return retry.Err
	}
	m.clearFailure(t)
	return nil
}

// clearFailure resets a task's retry state after it has committed or caught up.
func (m *taskManager) clearFailure(t *task.Task) {
	if m.retries[t.ID] != nil {
		m.cfg.Log.Info("task recovered from a transient serde or service error", "task", t.ID)
		delete(m.retries, t.ID)
	}
}

// anyRetrying reports whether an assigned task has not recovered from a transient error yet.
func (m *taskManager) anyRetrying() bool {
	for id := range m.retries {
		if m.assigned[id] != nil {
			return true
		}
		delete(m.retries, id) // the task was reassigned
	}
	return false
}
