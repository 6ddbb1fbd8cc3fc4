package task

import "github.com/weirstream/weir/internal/dataflow/flow"

// A retryState tracks a transient deserialization error. Only this task backs off: the worker continues to commit, run
// other tasks and take part in the group.
type retryState struct {
	flow.Backoff
	until int64 // wall-clock time at which the backoff ends
}

// TransientError returns the error that the task is retrying, or nil.
func (t *Task) TransientError() error {
	if t.retry == nil {
		return nil
	}
	return t.retry.Err
}

// inBackoff reports whether the task is waiting to retry a record.
func (t *Task) inBackoff() bool { return t.retry != nil && t.cfg.Now() < t.retry.until }

// retryIfTransient backs off if a record's deserialization failed with a transient error, and reports whether it did.
// A retry is safe because the record has had no effect yet.
func (t *Task) retryIfTransient(in *Input) bool {
	err := t.ctx.Err
	if !flow.IsTransient(err) {
		return false
	}
	t.ctx.Err = nil
	in.read--
	now := t.cfg.Now()
	if t.retry == nil {
		t.retry = &retryState{}
	}
	wait, shouldLog := t.retry.RecordFailure(err, now)
	if t.retry.until = now + wait.Milliseconds(); shouldLog {
		t.Env.Log.Warn("transient serde error; retrying the record after a backoff until it succeeds; if this lasts, "+
			"check the service that the serde uses, such as a schema registry", "task", t.ID, "error", err)
	}
	return true
}

// clearRetry ends the backoff after a record was decoded.
func (t *Task) clearRetry() {
	t.Env.Log.Info("serde recovered from a transient error", "task", t.ID)
	t.retry = nil
}
