package worker

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// A serde or an external service can fail transiently while a record is processed, a window closes, a commit runs or
// rows are written to Pebble. The worker then aborts the transaction and reopens the task after a backoff, during which
// the other tasks continue. A transient failure to deserialize an input record is retried inside the task and needs no
// abort.

// handleTransient recovers from a transient task error by aborting and reopening the tasks. It returns other errors
// unchanged.
func (w *Worker) handleTransient(ctx context.Context, err error) error {
	var taskErr *taskError
	if !flow.Passes(err) || !errors.As(err, &taskErr) {
		return err
	}
	if ctx.Err() != nil {
		return abortIfTransient(err) // shutting down; the task's next owner reprocesses the input
	}
	backoff, shouldLog := w.recordFailure(taskErr.id, taskErr.err)
	if shouldLog {
		w.cfg.Log.Warn("transient serde or service error; reprocessing from the last committed offsets", "task", taskErr.id,
			"worker", w.cfg.Client.Instance, "error", taskErr.err)
	}
	w.cfg.Metrics.Aborts.Inc()
	w.pace.shrinkInterval()
	if rerr := w.abortAndReopen(ctx); rerr != nil {
		return errors.Join(err, rerr)
	}
	if h := w.tasks[taskErr.id]; h != nil {
		grant := h.grant
		w.drop(taskErr.id)
		w.openAsync(ctx, grant, backoff)
	}
	return nil
}

// recordFailure records a transient task error, and returns the backoff and whether to log the error.
func (w *Worker) recordFailure(id task.ID, err error) (backoff time.Duration, shouldLog bool) {
	if w.troubles[id] == nil {
		w.troubles[id] = &flow.Trouble{}
	}
	return w.troubles[id].Again(err, time.Now().UnixMilli())
}

// abortIfTransient wraps a transient error in checkpoint.NotCommittedError, so that it is handled as a failed commit.
func abortIfTransient(err error) error {
	if !flow.Passes(err) {
		return err
	}
	return &checkpoint.NotCommittedError{Err: err}
}

// wrapIfTransient attributes a transient serde error to t. Other state errors, such as disk failures, are not specific
// to a task.
func wrapIfTransient(t *task.Task, err error) error {
	if !flow.Passes(err) {
		return err
	}
	return wrapTaskError(t, err)
}

// transientError returns the transient error from which a running task has not recovered yet, or nil.
func (w *Worker) transientError(t *task.Task) error {
	retry := w.troubles[t.ID]
	switch {
	case t.Trouble() != nil:
		return t.Trouble()
	case retry == nil:
		return nil
	case t.Changed() || !isCaughtUp(t):
		return retry.Err
	}
	w.clearFailure(t)
	return nil
}

// clearFailure resets a task's retry state after it has committed or caught up.
func (w *Worker) clearFailure(t *task.Task) {
	if w.troubles[t.ID] != nil {
		w.cfg.Log.Info("task recovered from a transient serde or service error", "task", t.ID)
		delete(w.troubles, t.ID)
	}
}

// shrinkInterval limits the next intervals to a quarter of the work of the interval that failed. An interval commits
// only if every call in it succeeds, so short intervals allow progress despite intermittent errors.
func (p *pace) shrinkInterval() {
	limit := p.workLimit
	if limit == 0 {
		limit = math.MaxInt
	}
	p.workLimit = max(min(p.workDone, limit)/4, 1)
}

// anyRetrying reports whether an assigned task has not recovered from a transient error yet.
func (w *Worker) anyRetrying() bool {
	for id := range w.troubles {
		if w.tasks[id] != nil {
			return true
		}
		delete(w.troubles, id) // the task was reassigned
	}
	return false
}

// growInterval doubles the work limit after a successful commit, and eventually removes it.
func (p *pace) growInterval() {
	const maxLimit = 1 << 20
	if p.workLimit *= 2; p.workLimit > maxLimit {
		p.workLimit = 0
	}
}

// intervalFull reports whether the current interval has reached its work limit.
func (p *pace) intervalFull() bool { return p.workLimit > 0 && p.workDone >= p.workLimit }
