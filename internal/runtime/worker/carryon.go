package worker

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// A taskError is what ends the app because of one task.
type taskError struct {
	id  task.ID
	err error
}

func (e *taskError) Error() string { return e.err.Error() }
func (e *taskError) Unwrap() error { return e.err }

// by says which task an error is of.
func by(t *task.Task, err error) error {
	if err == nil {
		return nil
	}
	return &taskError{t.ID, err}
}

// A participant is a task in a commit.
type participant struct{ *task.Task }

// Flush implements checkpoint.Participant.
func (p participant) Flush(commit int64) error { return unsettled(by(p.Task, p.Task.Flush(commit))) }

var _ checkpoint.Participant = participant{}

// carryOnFor is how long other tasks go on after one has failed for good, unless Config says otherwise.
const carryOnFor = 5 * time.Second

// carryOn lets tasks go on without those that have failed, and commits what they
// do, before the app ends with err. Else they would get nowhere if it is started
// again and again, and fails each time. What was under way is dropped first: what
// the failed task did is part of the same transaction.
func (w *Worker) carryOn(ctx context.Context, err error) error {
	var failed *taskError
	if !errors.As(err, &failed) || ctx.Err() != nil {
		return err
	}
	original := failed.err
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(w.cfg.CarryOnFor, carryOnFor))
	defer cancel()
	w.failed, w.caughtUp = map[task.ID]bool{}, cancel
	for errors.As(err, &failed) && ctx.Err() == nil {
		if w.failed[failed.id] = true; len(w.failed) == len(w.tasks) {
			return original
		}
		w.cfg.Log.Error("a task has failed: the others go on for a moment and commit, and then the app ends",
			"task", failed.id, "worker", w.cfg.Client.Instance, "error", failed.err)
		if err = w.anew(ctx); err == nil {
			w.bar()
			err = w.loop(ctx)
		}
	}
	if err == nil {
		err = w.commit(w.lasting)
	}
	if err != nil {
		w.cfg.Log.Warn("what other tasks did since the last commit is not committed", "worker", w.cfg.Client.Instance, "error", err)
	}
	return original
}

// bar lets nothing open or start the tasks that have failed.
func (w *Worker) bar() {
	for id, h := range w.tasks {
		if w.failed[id] {
			h.cancel()
			w.tasks[id] = &held{grant: h.grant, cancel: func() {}}
		}
	}
}

// rest ends carryOn when the tasks that go on have nothing left to do.
func (w *Worker) rest() {
	if w.failed == nil {
		return
	}
	for id, h := range w.tasks {
		if w.failed[id] {
			continue
		}
		if h.task == nil || !idle(h.task) {
			return
		}
	}
	w.caughtUp()
}

// idle reports whether a task has nothing to do, and nothing to read.
func idle(t *task.Task) bool {
	for _, in := range t.InputList() {
		if in.Position() < in.End() {
			return false
		}
	}
	return !t.Ready()
}

// before commits what tasks did before the app ends with err: that another cannot
// start has no part in it.
func (w *Worker) before(err error) error {
	ctx, cancel := context.WithTimeout(w.lasting, tidyTimeout)
	defer cancel()
	if cerr := w.commit(ctx); cerr != nil {
		w.cfg.Log.Warn("what tasks did since the last commit is not committed", "worker", w.cfg.Client.Instance, "error", cerr)
	}
	return err
}
