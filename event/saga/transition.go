package saga

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// The rules of a saga are the methods of transition. They read no clock, state store or topic.

const (
	maxBackoff = 5 * time.Minute

	// minTimeoutRepeat is the least time after which a timeout is written again if it has not come back, in ms. The first copy
	// may be lost to retention, or to a restore in another cluster.
	minTimeoutRepeat = 60_000

	// maxCallQueueing is how long a Call may wait for a free slot, in ms. A Call times itself out once it runs, so the saga's
	// timer only has to notice a result that never arrives. A shorter wait would turn a backlog into retries and compensations.
	maxCallQueueing = 60 * 60_000
)

// userFunctions runs the user's code for a transition, and converts panics to errors.
type userFunctions interface {
	// wants evaluates the condition of a step.
	wants(step int) (bool, error)
	// prepare builds the command that the transition will send.
	prepare(step int, undo bool) error
	// apply updates the saga's data from a successful reply.
	apply(step int, undo bool, reply *message) error
	// applySignal updates the saga's data from the event for an Await. Only a refusal is a Permanent error.
	applySignal(step int, event []byte) error
}

// A transition computes the next state of one saga, and the effects, from a start, a message or the timer. Use it once.
type transition struct {
	progress // updated in place
	effects
	inbox inbox

	plan *plan
	user userFunctions
	now  int64 // wall clock, ms

	unfocused string // the step that had the focus before focusOn
}

// effects is what the caller of a transition must do.
type effects struct {
	changed bool  // store the progress and emit a status
	send    bool  // send the prepared command
	timeout bool  // write a timeout for the current attempt to the reply topic, or the record that a held pivot waits for
	expired bool  // delete the saga
	wake    int64 // if not 0, set the timer to this time

	signaled  bool       // store the inbox and write the reports, even if nothing else has changed
	unmatched []*message // the signals and cancel requests to report

	ignored ignoreReason
	why     error // set unless ignored is notIgnored or stale
}

// ignoreReason is why a message changed nothing.
type ignoreReason uint8

const (
	notIgnored ignoreReason = iota
	stale                   // a duplicate or late message, which at-least-once delivery makes normal
	unknown                 // a reply to a command that this saga did not send
	rejected                // an operator's request that the saga's state does not allow
)

// start begins a saga. The caller has set its ID and envelope.
func (t *transition) start() {
	t.Phase, t.Started = Running, t.now
	t.doNext()
}

// fire handles the saga's timer. A timeout only takes effect when it comes back from the reply topic, so that it cannot
// overtake a reply that is already there.
func (t *transition) fire() {
	t.focusOnEarliest()
	switch {
	case t.ended():
		t.expired = true
	case !t.matchPlan():
	case t.Backoff:
		t.sendCommand()
	default:
		t.timeout, t.wake = true, t.now+max(t.step().timeoutOf(t.undoing()), minTimeoutRepeat)
	}
}

// receive handles a record of the reply topic.
func (t *transition) receive(m *message) {
	if step := stepOf(m.ID); m.ID == t.ID+":"+step {
		t.focusOn(step)
	}
	switch {
	case m.Signal != "":
		t.signal(m)
	case t.isExpired(m):
		age := time.Duration(t.Latest-m.written) * time.Millisecond
		t.unmatched = append(t.unmatched, m.because(fmt.Sprintf("its timestamp is %v before that of the saga's start", age)))
		t.signaled = true
	case m.Action != "":
		t.request(m)
	case !t.owns(m.ID):
		t.ignored, t.why = unknown, fmt.Errorf("the reply to command %.120q is ignored, "+
			"because that command was not sent by saga %s, which now has this key", m.ID, t.ID)
	case t.ended() || m.ID != t.commandID():
		t.adopt(m)
	case t.isHeld():
		t.releasePivot(m)
	case !m.isReply():
	case t.Attempt == 0 || m.Outcome != outcomeDone && m.Attempt > t.Attempt && !t.isReplayed(m):
		t.ignored, t.why = unknown, fmt.Errorf("attempt %d of command %s has not been sent", m.Attempt, m.ID)
	case !t.matchPlan():
	case m.Outcome == outcomeDone: // from any attempt
		t.succeed(m)
	case m.Attempt >= t.Attempt:
		if t.isReplayed(m) {
			t.Attempt, t.Backoff = m.Attempt, false
		}
		t.fail(m)
	}
	if !t.changed && !t.signaled && t.ignored == notIgnored {
		t.ignored = stale
	}
	if t.changed && !t.Unordered {
		t.Latest = max(t.Latest, m.written)
	}
}

// isReplayed reports whether m answers the attempt that the backoff timer has yet to send. That happens when the reply topic
// is read again after a restore. Accepting m makes the saga repeat the decisions that its participants have already seen.
func (t *transition) isReplayed(m *message) bool { return t.Backoff && m.Attempt == t.Attempt+1 }

func (t *transition) step() *stepPlan { return &t.plan.steps[t.plan.index(t.Step)] }

func (t *transition) succeed(m *message) {
	t.Unordered = false
	if t.wouldEraseResults(m) {
		t.Acted, t.Spent = true, t.Attempt
		t.sendCommand()
		return
	}
	err := t.user.apply(t.plan.index(t.Step), t.undoing(), m)
	if errors.Is(err, errNoApply) && t.inbox.reply(t.Step) == nil && len(m.data()) <= maxDataBytes {
		t.inbox.add(inboxEntry{Step: t.Step, IsReply: true, data: m.data()}) // a retry could not make the participant repeat it
		t.change()
	}
	t.finishUnless(err)
}

// finishUnless finishes a step that has succeeded, unless its result could not be applied.
func (t *transition) finishUnless(err error) {
	if err != nil {
		t.stick(fmt.Sprintf("%s succeeded, but its reply cannot be applied: %v", t.subject(), err))
		if !t.Acted {
			t.Acted = true
			t.change()
		}
		return
	}
	t.finishStep()
}

// fail handles a refusal, failure or timeout of the current attempt.
func (t *transition) fail(m *message) {
	reason := t.describeFailure(m)
	switch {
	case t.Backoff: // even a refusal waits for the next attempt, so that no decision depends on when the timer fires
	case m.Outcome == outcomeRefused && !t.retriable() && !t.Acted:
		t.noteRefusal()
		t.compensate(reason, false)
	case t.Stuck: // this attempt has already failed
	case m.Outcome == outcomePanic:
		t.stick(reason)
	case t.Attempt-t.Spent < t.attempts():
		t.Backoff, t.Error, t.wake = true, shorten(reason), t.now+t.backoff()
		t.change()
	case t.Phase == Running && t.Pivot == beforePivot:
		t.compensate(reason, true)
	default:
		t.stick(reason)
	}
}

func (t *transition) describeFailure(m *message) string {
	text := t.subject() + " failed"
	switch m.Outcome {
	case outcomeRefused:
		text = t.subject() + " was refused"
	case outcomeTimeout:
		text = t.subject() + " timed out"
	}
	if m.Error != "" {
		text += ": " + m.Error
	}
	return text
}

func (t *transition) subject() string {
	if t.undoing() {
		return "the undo of step " + t.plan.label(t.Step)
	}
	return "step " + t.plan.label(t.Step)
}

// backoff returns the wait before the next attempt. The jitter is derived from the command, so a transition is repeatable.
func (t *transition) backoff() int64 {
	first := time.Duration(t.step().backoff) * time.Millisecond
	wait := sleep.Doubled(first, t.Attempt-t.Spent-1, max(first, maxBackoff)).Milliseconds()
	jitter := int64(crc32.ChecksumIEEE([]byte(strconv.Itoa(t.Attempt)+t.commandID())) % 1000)
	return wait - wait*jitter/2000
}

func (t *transition) finishStep() {
	if t.undoing() {
		t.undoNext()
		return
	}
	if !t.isUnknown(t.Step) {
		t.acceptSignal()
		t.Done = append(t.Done, t.Step)
	}
	if t.Pivot == pivotSent {
		t.Pivot = pivotPassed
	}
	t.doNext()
}

func (t *transition) isFinished(step string) bool {
	return slices.Contains(t.Done, step) || slices.Contains(t.Omitted, step)
}

// doNext begins the first step that is not finished, so that no change of the definition makes a saga miss a step.
func (t *transition) doNext() {
	if t.resumeBranch() {
		return
	}
	for i, s := range t.plan.steps {
		if !t.isFinished(s.name) {
			t.enter(s.name)
			t.fork(i)
			t.sendCommand()
			return
		}
	}
	t.end(Completed)
}

// compensate turns the saga around. If undoCurrent is set, the current step may have taken effect.
func (t *transition) compensate(cause string, undoCurrent bool) {
	adopted := t.Undoable
	if t.Attempt > 0 {
		// A refused step is not settled either: after a restore, the refusal may be that of a retriable command, which can still succeed.
		adopted = without(adopted, t.Step)
	}
	if t.Done = with(t.Done, adopted...); undoCurrent {
		t.Done = append(t.Done, t.Step)
	}
	t.Settled, t.AllSettled, t.Conflicts = with(t.Settled, slices.Concat(t.Done, t.Conflicts, t.branchSteps())...), true, nil
	t.Phase, t.Cause, t.Branches = Compensating, shorten(cause), nil // the branches that were sent are in Undoable
	t.undoNext()
}

// undoNext begins the Undo of the latest finished step that has one.
func (t *transition) undoNext() {
	for len(t.Done) > 0 {
		last := len(t.Done) - 1
		t.enter(t.Done[last])
		if t.Done = t.Done[:last]; last == 0 {
			t.Done = nil
		}
		switch {
		case !t.canUndo():
			return
		case !t.step().hasUndo:
		case slices.Contains(t.Skipped, t.Step):
			t.stick(fmt.Sprintf("step %s was skipped, so its participant cannot undo it; undo what was done by hand, then retry",
				t.plan.label(t.Step)))
			return
		case t.needsUndo():
			t.sendCommand()
			return
		}
	}
	t.end(Compensated)
}

// enter resets the state of the current command.
func (t *transition) enter(step string) {
	t.setBranch(branch{Step: step})
	t.change()
}

// sendCommand sends the next attempt of the current command, or omits a step that has just been reached and is not wanted.
func (t *transition) sendCommand() {
	step := t.plan.index(t.Step)
	if t.Unordered && t.Phase == Running && t.Attempt == 0 && step == t.plan.pivot {
		t.holdPivot()
		return
	}
	if t.Phase == Running && t.Attempt == 0 && !t.admitStep() {
		return
	}
	if err := t.user.prepare(step, t.undoing()); err != nil {
		t.stickUnbuilt(err)
		return
	}
	awaits := t.Phase == Running && t.step().awaits
	if t.Phase == Running && t.step().hasUndo && !awaits {
		t.markUndoable(t.Step)
	}
	t.Attempt++
	t.Backoff, t.Stuck, t.send, t.wake = false, false, !awaits, t.now+t.replyTimeout()
	t.updatePivot()
	t.change()
	if awaits {
		t.consumeSignals()
	}
}

func (t *transition) stickUnbuilt(err error) {
	t.stick(fmt.Sprintf("the command for %s cannot be built: %v", t.subject(), err))
}

// attempts returns how often the current command is sent. An Await waits once.
func (t *transition) attempts() int {
	if t.step().awaits && !t.undoing() {
		return 1
	}
	return t.step().attempts
}

func (t *transition) replyTimeout() int64 {
	s := t.step()
	if t.undoing() && s.undoCalls || !t.undoing() && s.doCalls {
		return s.timeoutOf(t.undoing()) + maxCallQueueing
	}
	return s.timeoutOf(t.undoing())
}

func (t *transition) stick(reason string) {
	if reason = shorten(reason); !t.Stuck || t.Error != reason {
		t.Stuck, t.Backoff, t.Error = true, false, reason
		t.change()
	}
}

func (t *transition) end(phase Phase) {
	t.enter("")
	t.Phase, t.Omitted, t.Undoable, t.Unordered, t.wake = phase, nil, nil, false, t.now+t.plan.retain
	if len(t.Conflicts) > 0 {
		t.stick(t.describeConflict())
	}
}

// change records that the transition has changed the saga.
func (t *transition) change() {
	if !t.changed {
		t.changed, t.Updated = true, t.now
		t.Version++
	}
}
