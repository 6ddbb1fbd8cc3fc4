package saga

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/stream"
)

// Every signal that is not a duplicate enters the saga's inbox, and leaves it once: an Await consumes it, or it is reported.

// signal handles the event for an Await.
func (t *transition) signal(m *message) {
	steps := slices.DeleteFunc(m.steps(), func(step string) bool { return !t.plan.isAwait(step) })
	isNewCopy := t.inbox.Arrivals.add(t.plan, m)
	switch earlier := t.inbox.earlierForm(m); {
	case t.inbox.corrects(m):
		t.inbox.replace(m)
	case t.inbox.isDuplicate(m):
		t.ignored, t.signaled = stale, isNewCopy
		return
	case len(steps) == 0:
		t.unmatched = append(t.unmatched, m.because("the saga's definition has no such Await")) // another step may still take its copy
	case earlier != "":
		m.addSteps(t.inbox.Arrivals[earlier]...) // its further copies will count as duplicates
		t.rejectSignal(m, "it has no event ID, and the time and value of an earlier signal; "+
			"ignore it if a restore has repeated that one, otherwise redrive it")
	case t.isExpired(m):
		t.rejectSignal(m, "it was written too long before the saga's start")
	case slices.ContainsFunc(steps, t.inbox.isFull):
		t.rejectSignal(m, fmt.Sprintf("%d signals are already waiting for the step", maxWaitingSignals))
	default:
		t.enqueueSignal(m, steps)
	}
	t.signaled = true
}

func (t *transition) rejectSignal(m *message, reason string) {
	reason = t.inbox.Arrivals.explain(t.plan, m.Signal, m.EventID, reason)
	report := t.inbox.reject(inboxEntry{Step: m.Signal, EventID: m.EventID, data: m.Binary}, reason)
	report.addSteps(m.steps()...)
	t.unmatched = append(t.unmatched, report)
}

// enqueueSignal adds a copy for each step. If some of them are open, the first one consumes it.
func (t *transition) enqueueSignal(m *message, steps []string) {
	for _, step := range steps {
		t.inbox.add(inboxEntry{Step: step, EventID: m.EventID, Distinct: m.Distinct, data: m.Binary})
	}
	openFirst := slices.Concat([]string{t.Step}, t.branchSteps(), steps)
	i := slices.IndexFunc(openFirst, func(step string) bool { return slices.Contains(steps, step) && !t.isFinished(step) })
	if t.Phase != Running || i < 0 {
		return
	}
	t.focusOn(openFirst[i])
	t.change()
	if t.Step == openFirst[i] && t.Attempt > 0 && t.matchPlan() {
		t.consumeSignals()
	}
}

// consumeSignals applies the waiting signals of the current step, until one finishes it or the saga compensates.
func (t *transition) consumeSignals() {
	for t.Phase == Running && t.inbox.nextSignal(t.Step) != nil {
		if t.rejectIfInDoubt(*t.inbox.nextSignal(t.Step)) {
			continue
		}
		e := t.inbox.claim(t.inbox.nextSignal(t.Step))
		err := t.user.applySignal(t.plan.index(t.Step), t.inbox.stored.dataOf(e))
		if !stream.IsPermanent(err) {
			t.finishUnless(err)
			return
		}
		t.refuseSignal(e, err)
	}
}

func (t *transition) refuseSignal(e inboxEntry, refusal error) {
	t.inbox.remove(e)
	t.Backoff, t.Stuck, t.Acted = false, false, false
	t.fail(&message{Outcome: outcomeRefused, Error: shorten(refusal.Error())})
}

// rejectIfInDoubt rejects a signal that another step may have consumed in another form, and reports whether it did. That is not known when
// the signal arrives, since the other step may never take its form.
func (t *transition) rejectIfInDoubt(e inboxEntry) bool {
	other := t.inbox.Arrivals.otherForm(t.plan, e.Step, e.EventID, t.inbox.Consumed)
	if other == "" || e.Claimed || e.Distinct {
		return false
	}
	reason := mayBeSameEvent + other + ", which another Await has consumed; redrive it only if it is not, and give each signal an event ID"
	report := t.inbox.reject(e, reason)
	report.Distinct = true // which is what an operator says by redriving it
	t.unmatched = append(t.unmatched, report)
	return true
}

// acceptSignal consumes the signal that the current step has claimed, if any, because the step is finished.
func (t *transition) acceptSignal() {
	e := t.inbox.nextSignal(t.Step)
	if e == nil || !e.Claimed {
		return
	}
	t.inbox.remove(*e)
	t.inbox.Received = with(t.inbox.Received, t.Step)
	if t.step().hasUndo {
		t.markUndoable(t.Step)
	}
}

// wasSignaled reports whether a signal has finished the current step, whatever its action is by now.
func (t *transition) wasSignaled() bool { return slices.Contains(t.inbox.Received, t.Step) }

// needsUndo reports whether the current step has an Undo, and may have had an effect.
func (t *transition) needsUndo() bool {
	mayHaveActed := !t.step().awaits || t.wasSignaled() || slices.Contains(t.Undoable, t.Step)
	return t.step().hasUndo && mayHaveActed
}

// mayConsume reports whether the saga has an Await left. Until then, the copy of any waiting signal may still arrive for that step.
func (t *transition) mayConsume() bool {
	isLeft := func(s stepPlan) bool { return s.awaits && !t.isFinished(s.name) }
	return t.Phase == Running && (slices.ContainsFunc(t.plan.steps, isLeft) || len(t.unknownSteps()) > 0)
}

// saveInbox ends a transition. It first removes what the saga can no longer use.
func (t *transition) saveInbox() {
	b := &t.inbox
	b.Waiting = slices.DeleteFunc(b.Waiting, func(e inboxEntry) bool { return e.IsReply && (t.Phase != Running || t.isFinished(e.Step)) })
	isSignal := func(e inboxEntry) bool { return !e.IsReply }
	for e := b.find(isSignal); e != nil && !t.mayConsume(); e = b.find(isSignal) {
		reason := fmt.Sprintf("the saga is %s, and waits for no further signal", t.Phase)
		t.unmatched = append(t.unmatched, b.reject(*e, b.Arrivals.explain(t.plan, e.Step, e.EventID, reason)))
	}
	if t.expired {
		*b = inbox{stored: b.stored}
	}
	b.save()
}
