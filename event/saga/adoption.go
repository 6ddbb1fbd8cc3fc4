package saga

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A restore takes a saga back, but not its participants. The saga then reads the replies to the commands of the abandoned history.
// With the same definition it sends the same commands, so each reply answers the current one. With another definition, or after a
// part of the reply topic was deleted, a reply can report the success of a command that the saga has not sent. That is still a fact
// about a participant, so the saga adopts it. The same holds for an earlier run of a start that is repeated after Retain.
//
//	success of   running                                      compensating or compensated            completed
//	a Do         undo it in a compensation; the pivot passes  undo it, or conflict if not possible   no effect
//	an Undo      compensate, or conflict if the pivot is sent resolves a conflict                    conflict
//
// A command whose outcome is unknown may have succeeded too, so it is adopted as well, but it neither passes the pivot nor resolves a
// conflict. Every such command leaves a failure or a timeout in the reply topic, or else the restore records it there as sent.
//
// A running saga still sends an adopted Do when it reaches the step. The participant repeats its reply, so Apply runs in order.
// A conflict makes the saga stuck, even in a final phase, until an operator has corrected the step by hand and skips.

// maxAdopted is the number of steps, in addition to those of the definition, that a saga remembers.
const maxAdopted = 64

// adopt handles a reply to another command than the current one. Most are duplicates, and change nothing.
func (t *transition) adopt(m *message) {
	step := stepOf(m.ID)
	do := t.ID + ":" + step
	switch {
	case !t.mayHaveSucceeded(m), m.ID != do && m.ID != do+undoSuffix, !validStepName.MatchString(step):
	case t.isUnknown(step) && max(len(t.Undoable), len(t.Settled), len(t.Conflicts)) >= len(t.plan.steps)+maxAdopted:
		t.ignored, t.why = unknown, fmt.Errorf("the reply is ignored: step %s is not in the saga's definition, "+
			"and the saga has replies to %d such steps already, which is the limit; check by hand whether that step must be undone",
			step, maxAdopted)
	case t.Phase == Running || t.Phase == Completed:
		t.adoptWhileAdvancing(step, m.ID != do, m.Outcome == outcomeDone)
	case t.AllSettled:
		t.adoptWhileReverting(step, m.ID != do && m.Outcome == outcomeDone)
	}
}

// mayHaveSucceeded reports whether the attempt that m names may have had an effect.
func (t *transition) mayHaveSucceeded(m *message) bool {
	step := stepOf(m.ID)
	switch {
	case m.Outcome == outcomeRefused, m.Outcome == outcomeReady:
		return false
	case m.Outcome == outcomeDone, isUndo(m.ID):
		return true
	case t.plan.isAwait(step):
		return false
	}
	return !t.isCoveredByRefusal(step, m.Attempt)
}

// noteRefusal adds "STEP:ATTEMPT" to Settled, since no attempt up to the refused one has had an effect.
func (t *transition) noteRefusal() { t.Settled = append(t.Settled, t.Step+":"+strconv.Itoa(t.Attempt)) }

func (t *transition) isCoveredByRefusal(step string, attempt int) bool {
	for _, settled := range t.Settled {
		if refused, number, isNote := strings.Cut(settled, ":"); isNote {
			last, _ := strconv.Atoi(number)
			return refused == step && attempt <= last
		}
	}
	return t.causeNamesRefusal(step)
}

func (t *transition) adoptWhileAdvancing(step string, undone, certain bool) {
	passes := certain && t.plan.index(step) == t.plan.pivot && t.Pivot != pivotPassed
	done := slices.Contains(t.Done, step)
	switch {
	case slices.Contains(t.Settled, step), slices.Contains(t.Conflicts, step), t.ended() && !(undone && done):
		return
	case undone && !slices.Contains(t.Skipped, step):
		t.Conflicts = append(t.Conflicts, step)
	case undone, done, slices.Contains(t.Undoable, step) && !passes:
		return
	default:
		if i := t.plan.index(step); i >= 0 && i < t.plan.pivot && !t.plan.steps[i].hasUndo {
			t.Settled = with(t.Settled, withoutUndoNote(step))
		}
		t.Undoable = with(t.Undoable, step)
		if passes {
			t.Pivot = pivotPassed
		}
	}
	t.change()
	t.matchPlan()
}

func (t *transition) adoptWhileReverting(step string, undone bool) {
	i := t.plan.index(step)
	switch {
	case undone && slices.Contains(t.Conflicts, step):
		t.Conflicts = without(t.Conflicts, step)
		t.change()
		t.resume()
		return
	case slices.Contains(t.Settled, step), i >= 0 && i < t.plan.pivot && !t.plan.steps[i].hasUndo:
		return
	case undone:
	case t.undoing() && i >= 0 && i < t.plan.pivot:
		t.Done, t.Undoable = append(t.Done, step), with(t.Undoable, step)
	default:
		t.Conflicts = append(t.Conflicts, step)
	}
	t.Settled = append(t.Settled, step)
	t.change()
	t.matchPlan()
}

// handleConflicts follows the abandoned history into compensation if that is still possible. Otherwise the saga becomes stuck.
func (t *transition) handleConflicts() {
	if t.Phase == Running && t.Pivot == beforePivot {
		t.compensate(fmt.Sprintf("a reply shows that step %s was undone, or may have been", t.plan.label(t.Conflicts[0])), t.Attempt > 0)
		return
	}
	t.stickAll(t.describeConflict())
}

func (t *transition) describeConflict() string {
	steps := t.plan.label(t.Conflicts[0])
	for _, step := range t.Conflicts[1:] {
		steps += " and step " + t.plan.label(step)
	}
	if t.Phase == Running || t.Phase == Completed {
		return "the saga can no longer compensate, but a reply shows that step " + steps +
			" was undone, or may have been; do that again by hand, then skip"
	}
	return "the saga compensates, but a reply shows that step " + steps + " was done, or may have been; undo that by hand, then skip"
}

// settleConflicts continues after an operator has corrected all conflicting steps by hand.
func (t *transition) settleConflicts() {
	conflicts := t.Conflicts
	t.Conflicts = nil
	t.change()
	if t.Phase == Running || t.Phase == Completed {
		t.Skipped = with(t.Skipped, conflicts...)
	}
	if t.Phase == Running {
		// The participants of these steps would refuse them now.
		t.Done, t.Undoable = with(t.Done, without(conflicts, t.Step)...), with(t.Undoable, conflicts...)
		t.dropBranches(conflicts)
		if slices.Contains(conflicts, t.Step) {
			t.finishStep()
			return
		}
	}
	t.resume()
}

// resume continues after an obstacle has been removed, unless there is another one.
func (t *transition) resume() {
	switch {
	case !t.matchPlan():
	case t.ended():
		t.end(t.Phase)
	default:
		t.retry()
	}
}
