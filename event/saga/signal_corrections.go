package saga

import (
	"bytes"
	"slices"

	"github.com/weirstream/weir/stream"
)

// A signal that its step cannot apply stays first in the queue, because the fault may be in the code, and the next signal may be for
// another Await. If the signal itself is garbled, its producer sends a correction, and an operator retries the step.

// corrects reports whether m has the event ID of a signal that its step could not apply, and another value.
func (b *inbox) corrects(m *message) bool {
	e := b.nextSignal(m.Signal)
	return e != nil && e.Claimed && e.EventID != "" && e.EventID == m.EventID && !bytes.Equal(b.stored.dataOf(*e), m.Binary)
}

// replace gives m the place of the signal that it corrects.
func (b *inbox) replace(m *message) {
	e := b.nextSignal(m.Signal)
	b.Added++
	e.Number, e.data = b.Added, m.Binary
}

// useCorrection follows the retry of a step. If its signal has failed again, the step takes the first later one that it can apply or
// refuses, and reports those before it. If there is none, or one that another Await may need comes first, all of them stay.
func (t *transition) useCorrection(step string) {
	queue := slices.DeleteFunc(slices.Clone(t.inbox.Waiting), func(e inboxEntry) bool { return e.Step != step || e.IsReply })
	hasFailedAgain := t.Phase == Running && t.Step == step && t.Stuck && len(queue) > 0 && queue[0].Claimed
	if !hasFailedAgain || !t.step().awaits {
		return
	}
	failed := queue[:1:1]
	for _, e := range queue[1:] {
		if t.rejectIfInDoubt(e) {
			continue
		}
		if t.waitsForOtherStep(e) {
			t.stick("the next signal may be for another Await, so send a correction with the same event ID, or skip: " + t.Error)
			return
		}
		err := t.user.applySignal(t.plan.index(step), t.inbox.stored.dataOf(e))
		if err != nil && !stream.IsPermanent(err) {
			failed = append(failed, e)
			continue
		}
		for _, garbled := range failed {
			t.unmatched = append(t.unmatched, t.inbox.reject(garbled, "it cannot be applied, and a retry has used a later signal instead"))
		}
		t.inbox.claim(t.inbox.nextSignal(step))
		if err == nil {
			t.finishStep()
			return
		}
		t.refuseSignal(e, err)
		t.consumeSignals()
		return
	}
}

// waitsForOtherStep reports whether an unfinished Await other than that of e has the same event, in any form.
func (t *transition) waitsForOtherStep(e inboxEntry) bool {
	var ids []string
	for _, other := range t.inbox.Waiting {
		if other.Step != e.Step && other.EventID != "" && !t.isFinished(other.Step) {
			ids = append(ids, other.EventID)
		}
	}
	return slices.Contains(ids, e.EventID) || t.inbox.Arrivals.otherForm(t.plan, e.Step, e.EventID, ids) != ""
}
