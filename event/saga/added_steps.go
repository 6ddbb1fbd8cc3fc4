package saga

import (
	"slices"
	"strings"
)

// A step before the pivot may refuse, and may be undone. Neither is possible once the pivot has succeeded, so a saga omits a step that a
// release adds there afterwards. It still runs one that has moved there from behind the pivot. To tell the two apart, the saga notes its
// remaining steps when it reaches the pivot.
//
// The note is an element of Omitted, such as "!pay,ticket": all new steps before pay are omitted, and ticket is not new.
const remainingPrefix = "!"

func isRemainingNote(omitted string) bool { return strings.HasPrefix(omitted, remainingPrefix) }

// remainingAtPivot returns the noted steps, of which the first is the pivot, or nil.
func (p *progress) remainingAtPivot() []string {
	if i := slices.IndexFunc(p.Omitted, isRemainingNote); i >= 0 {
		return strings.Split(p.Omitted[i][len(remainingPrefix):], ",")
	}
	return nil
}

// noteRemaining is called when the saga reaches the pivot. If it has passed another one, that note stays.
func (t *transition) noteRemaining() {
	var steps []string
	for _, s := range t.plan.steps {
		if !t.isFinished(s.name) {
			steps = append(steps, s.name)
		}
	}
	isFirstPivot := t.Pivot == beforePivot || t.remainingAtPivot() == nil
	if isFirstPivot && slices.Index(steps, t.Step) == 0 {
		t.Omitted = append(slices.DeleteFunc(slices.Clone(t.Omitted), isRemainingNote), remainingPrefix+strings.Join(steps, ","))
	}
}

// precedesPassedPivot reports whether the current step, which has not begun, is before a pivot that the saga has finished.
func (t *transition) precedesPassedPivot(remaining []string) bool {
	pivot := t.plan.pivot
	if len(remaining) > 0 && !t.isUnknown(remaining[0]) {
		pivot = t.plan.index(remaining[0])
	}
	isPassed := t.Pivot == pivotPassed && pivot < len(t.plan.steps) && t.isFinished(t.plan.steps[pivot].name)
	return isPassed && t.plan.index(t.Step) < pivot && !slices.Contains(t.Undoable, t.Step) // an adopted step has happened
}

// admitStep reports whether the saga begins the step that it has reached. Otherwise it has omitted the step, or is stuck.
func (t *transition) admitStep() bool {
	step := t.plan.index(t.Step)
	t.updatePivot()
	if step == t.plan.pivot {
		t.noteRemaining()
	}
	remaining := t.remainingAtPivot()
	isLate := t.precedesPassedPivot(remaining) && !slices.Contains(remaining, t.Step)
	var wanted bool
	var err error
	if !isLate || remaining == nil {
		wanted, err = t.user.wants(step)
	}
	switch {
	case err != nil:
		t.stickUnbuilt(err)
	case !wanted:
		t.Omitted = append(t.Omitted, t.Step)
		t.doNext()
	case isLate && t.Error != t.describeLateStep(): // otherwise an operator has seen that reason, and retries
		t.stick(t.describeLateStep())
	default:
		return true
	}
	return false
}
