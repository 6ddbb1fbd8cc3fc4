package saga

import (
	"fmt"
	"slices"
	"strings"
)

// A release can change the definition between any two transitions. A saga therefore stores what it has done, by step ID, and takes
// from the definition only what to do next. The rules in this file decide whether it can go on.

// matchPlan reports whether the saga can continue with its current command. If the definition lacks a step that the saga refers to,
// the saga becomes stuck: a renamed step might otherwise run twice, and a removed one would not be undone.
func (t *transition) matchPlan() bool {
	if unknown := t.unknownSteps(); len(unknown) > 0 {
		t.stickAll(fmt.Sprintf("step %s is not in the saga's definition; restore it and retry, or skip it", unknown[0]))
		return false
	}
	t.updatePivot()
	if len(t.Conflicts) > 0 {
		t.handleConflicts()
		return false
	}
	return true
}

func (t *transition) unknownSteps() (unknown []string) {
	if t.ended() {
		return nil
	}
	// While the saga compensates, Done has every step that it still needs.
	undoable := t.Undoable
	if t.undoing() {
		undoable = nil
	}
	for _, steps := range [...][]string{t.Done, undoable, {t.Step}, t.branchSteps()} {
		for _, step := range steps {
			if t.isUnknown(step) {
				unknown = with(unknown, step)
			}
		}
	}
	return unknown
}

func (t *transition) isUnknown(step string) bool { return t.plan.index(step) < 0 }

// updatePivot derives the saga's position from the pivot of the current definition. Only the pivot itself counts. A step that is
// now behind it may have run before it.
func (t *transition) updatePivot() {
	if t.Phase != Running || t.plan.pivot == len(t.plan.steps) {
		return
	}
	switch pivot := t.plan.steps[t.plan.pivot].name; {
	case t.isFinished(pivot):
		t.Pivot = pivotPassed
	case len(t.Branches) > 0 && (t.Step == pivot || slices.Contains(t.branchSteps(), pivot)):
		t.Pivot = pivotPassed // a release has made a branch the pivot, so the refusal of another one must not compensate
	case t.Step == pivot && t.Attempt > 0 && !t.step().awaits: // an Await has no effect until it is finished
		t.Pivot = max(t.Pivot, pivotSent)
	}
}

// wouldEraseResults reports whether m has the data of a Call that ran before a step which the saga has finished, as in an abandoned
// history with another order. That data would replace the step's result, so the Call must run again. In a compensation,
// that concerns the steps whose Undo has yet to be built from the data.
func (t *transition) wouldEraseResults(m *message) bool {
	return m.Covers != "" && len(without(t.Done, strings.Split(m.Covers, ",")...)) > 0
}

// canUndo makes the saga stuck if the current step had an Undo and has lost it, by its removal or by moving to or behind the pivot.
func (t *transition) canUndo() bool {
	var problem string
	switch {
	case !slices.Contains(t.Undoable, t.Step):
		return true
	case t.plan.index(t.Step) >= t.plan.pivot:
		problem = "does not have it before the pivot; undo it by hand, then skip"
	case t.step().hasUndo, slices.Contains(t.Settled, withoutUndoNote(t.Step)):
		return true
	default:
		problem = "has none; restore the Undo and retry, or undo it by hand and skip"
	}
	t.stick(fmt.Sprintf("step %s has run and may need an Undo, but this definition %s", t.plan.label(t.Step), problem))
	return false
}

// withoutUndoNote returns the entry of Settled for a step that is in Undoable only because it was adopted, and so has lost no Undo.
func withoutUndoNote(step string) string { return "~" + step }

// markUndoable records that a step has an Undo as it takes effect.
func (t *transition) markUndoable(step string) {
	t.Undoable, t.Settled = with(t.Undoable, step), without(t.Settled, withoutUndoNote(step))
}
