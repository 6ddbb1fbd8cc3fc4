package worker

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// taskError attributes an error to the task that caused it.
type taskError struct {
	id  task.ID
	err error
}

func (e *taskError) Error() string { return e.err.Error() }
func (e *taskError) Unwrap() error { return e.err }

// wrapTaskError attributes err to t. It returns nil if err is nil.
func wrapTaskError(t *task.Task, err error) error {
	if err == nil {
		return nil
	}
	return &taskError{t.ID, err}
}

// participant adapts a task to the commit protocol and attributes flush errors to it.
type participant struct{ *task.Task }

// Flush implements checkpoint.Participant.
func (p participant) Flush(commit int64) error {
	return abortIfTransient(wrapTaskError(p.Task, p.Task.Flush(commit)))
}

var _ checkpoint.Participant = participant{}

// defaultDrainTimeout is how long the other tasks continue after a fatal task failure.
const defaultDrainTimeout = 5 * time.Second

// drainAfterFailure lets the healthy tasks run briefly and commit before the app exits with err. Otherwise they would
// make no progress in a crash loop. It aborts the open transaction first, because that includes output of the failed
// task.
func (w *Worker) drainAfterFailure(ctx context.Context, err error) error {
	var failed *taskError
	if !errors.As(err, &failed) || ctx.Err() != nil {
		return err
	}
	original := failed.err
	if w.hasStorageFailed() {
		return original
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(w.cfg.DrainTimeout, defaultDrainTimeout))
	defer cancel()
	w.tasks.startDrain(cancel)
	for errors.As(err, &failed) && ctx.Err() == nil {
		if all := w.tasks.markFailed(failed.id); all {
			return original
		}
		w.cfg.Log.Error("task failed; the other tasks will run briefly and commit, then the app will exit",
			"task", failed.id, "worker", w.cfg.Client.Instance, "error", failed.err)
		if err = w.abortAndReopen(ctx); err == nil {
			w.tasks.disableFailed()
			err = w.loop(ctx)
		}
	}
	if err == nil {
		err = w.commitLast(w.session.ctx)
	}
	if err != nil {
		w.cfg.Log.Warn("cannot commit the healthy tasks after a task failure; their uncommitted input will be reprocessed "+
			"when they next start", "worker", w.cfg.Client.Instance, "error", err)
	}
	return original
}

// hasStorageFailed reports whether the database that all tasks share is unusable. The engine then repairs it or exits, and logs which.
func (w *Worker) hasStorageFailed() bool { return w.cfg.DB != nil && w.cfg.DB.Failure() != nil }

// startDrain begins to track failed tasks. checkDrained calls drained once the other tasks have caught up.
func (m *taskManager) startDrain(drained func()) { m.failed, m.drained = map[task.ID]bool{}, drained }

// markFailed records a fatal task failure and reports whether all tasks have failed.
func (m *taskManager) markFailed(id task.ID) (all bool) {
	m.failed[id] = true
	return len(m.failed) == len(m.assigned)
}

// disableFailed replaces the failed tasks with placeholders, so that they are not opened or started again.
func (m *taskManager) disableFailed() {
	for id, entry := range m.assigned {
		if m.failed[id] {
			entry.cancel()
			m.assigned[id] = &assignedTask{grant: entry.grant, cancel: func() {}}
		}
	}
}

// checkDrained ends drainAfterFailure early once all healthy tasks have caught up.
func (m *taskManager) checkDrained() {
	if m.failed == nil {
		return
	}
	for id, entry := range m.assigned {
		if m.failed[id] {
			continue
		}
		if entry.task == nil || !isCaughtUp(entry.task) {
			return
		}
	}
	m.drained()
}

// isCaughtUp reports whether a task has no pending work and has reached the end of all inputs.
func isCaughtUp(t *task.Task) bool {
	for _, in := range t.InputList() {
		if in.Position() < in.End() {
			return false
		}
	}
	return !t.Ready()
}

// commitBeforeExit commits the running tasks and returns err. It is used when another task cannot start, which does not
// invalidate their work.
func (w *Worker) commitBeforeExit(err error) error {
	if w.hasStorageFailed() {
		return err
	}
	ctx, cancel := context.WithTimeout(w.session.ctx, cleanupTimeout)
	defer cancel()
	if cerr := w.commit(ctx); cerr != nil {
		w.cfg.Log.Warn("cannot commit the running tasks before exiting", "worker", w.cfg.Client.Instance, "error", cerr)
	}
	return err
}
