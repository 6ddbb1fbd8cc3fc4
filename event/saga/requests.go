package saga

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// request handles an operator's request. Its optional ID and attempt keep a repeated request from acting on a later state.
// A cancel request ignores the attempt: that also advances with the backoff timer, which does not fire while a restore reads replies.
func (t *transition) request(m *message) {
	var err error
	switch {
	case t.ended() && (!t.Stuck || m.Action == actionCancel):
		err = fmt.Errorf("the saga is %s", t.Phase)
	case m.ID != "" && m.ID != t.ID && m.ID != t.commandID(), m.Action != actionCancel && m.Attempt != 0 && m.Attempt != t.Attempt:
		err = errors.New("the saga has changed since the request was made")
	case m.Action == actionCancel:
		err = t.cancel(m.Reason)
	case !t.Stuck:
		err = errors.New("the saga is not stuck")
	default:
		err = t.unstick(m.Action)
	}
	if err != nil {
		t.ignored, t.why = rejected, fmt.Errorf("cannot %s: %w", m.Action, err)
	}
}

func (t *transition) cancel(reason string) error {
	if t.undoing() {
		return errors.New("the saga is already compensating")
	}
	switch matches := t.matchPlan(); {
	case t.Phase != Running: // a conflict has had the same effect
	case !matches:
		return errors.New(t.Error)
	case t.Pivot != beforePivot:
		return errors.New("the pivot's command has been sent")
	default:
		t.compensate("canceled: "+cmp.Or(reason, "no reason given"), t.Attempt > 0)
	}
	return nil
}

// unstick retries or skips.
func (t *transition) unstick(action string) error {
	phase := t.Phase
	switch matches := t.matchPlan(); {
	case t.Phase != phase: // a conflict has started the compensation
	case action == actionSkip && (matches || !t.changed): // otherwise the operator has not seen the new reason
		t.restartBranches()
		t.skip()
	case matches:
		t.restartBranches()
		t.retry()
	default:
		return errors.New(t.Error)
	}
	return nil
}

// retry gives the current command a new set of attempts.
func (t *transition) retry() {
	t.Spent = t.Attempt
	t.change() // even if the saga stays stuck, so that the operator sees that the retry ran
	switch kept := t.inbox.reply(t.Step); {
	case kept != nil && !t.undoing():
		t.succeed(&message{Binary: t.inbox.stored.dataOf(*kept)})
	case !t.undoing() || t.needsUndo():
		step := t.Step
		t.sendCommand()
		t.useCorrection(step)
	case t.canUndo():
		t.undoNext()
	}
}

// skip treats the current command as successful. If the saga is stuck on unknown or conflicting steps, it settles those instead.
func (t *transition) skip() {
	switch unknown := t.unknownSteps(); {
	case len(unknown) > 0:
		t.Done, t.Undoable, t.Settled = without(t.Done, unknown...), without(t.Undoable, unknown...), with(t.Settled, unknown...)
		t.dropBranches(unknown)
		if !slices.Contains(unknown, t.Step) {
			t.change()
			t.resume()
			return
		}
	case len(t.Conflicts) > 0:
		t.settleConflicts()
		return
	case !t.undoing() && !t.Acted:
		t.Skipped = append(t.Skipped, t.Step)
	}
	t.finishStep()
}
