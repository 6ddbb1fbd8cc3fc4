package saga

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// planOf parses step names. The suffix ! marks the pivot; earlier steps have an Undo unless they have the suffix -.
func planOf(text string) *plan {
	names := strings.Fields(text)
	p := &plan{pivot: len(names), retain: 1000}
	for i, name := range names {
		if strings.HasSuffix(name, "!") {
			p.pivot = i
		}
		hasUndo := i < p.pivot && !strings.HasSuffix(name, "-")
		p.steps = append(p.steps, stepPlan{name: strings.TrimRight(name, "!-"), hasUndo: hasUndo, timeout: 100, backoff: 10, attempts: 1})
	}
	return p
}

// play runs events, separated by commas, and returns the commands and the final state. "deploy STEPS" changes the definition.
func play(steps, events string) string {
	var sent []string
	saga, p := progress{ID: simulatedID}, planOf(steps)
	run := func(f func(*transition)) {
		t := &transition{progress: saga, plan: p, user: &faultyFunctions{}, now: 1}
		if f(t); t.send {
			sent = append(sent, strings.TrimPrefix(t.commandID(), simulatedID+":"))
		}
		saga = t.progress
	}
	run((*transition).start)
	for event := range strings.SplitSeq(events, ", ") {
		switch steps, deploys := strings.CutPrefix(event, "deploy "); {
		case deploys:
			p = planOf(steps)
		case strings.HasSuffix(event, " was done"): // by an abandoned history
			m := &message{ID: simulatedID + ":" + strings.TrimSuffix(event, " was done"), Attempt: 1, Outcome: outcomeDone}
			run(func(t *transition) { t.receive(m) })
		case strings.HasSuffix(event, " was sent"):
			m := &message{ID: simulatedID + ":" + strings.TrimSuffix(event, " was sent"), Attempt: 1, Outcome: outcomeSent}
			run(func(t *transition) { t.receive(m) })
		case event == actionRetry || event == actionSkip || event == actionCancel:
			run(func(t *transition) { t.receive(&message{Action: event}) })
		default:
			run(func(t *transition) { t.receive(&message{ID: t.commandID(), Attempt: t.Attempt, Outcome: event}) })
		}
	}
	if saga.Stuck {
		return strings.Join(sent, " ") + " => stuck"
	}
	return fmt.Sprint(strings.Join(sent, " "), " => ", saga.Phase)
}

func TestFailuresByPositionOfStep(t *testing.T) {
	for events, want := range map[string]string{
		"done, done, done, done":          "a b c d => completed",
		"refused":                         "a => compensated",
		"done, refused, done":             "a b a:undo => compensated",
		"done, timeout, done, done":       "a b b:undo a:undo => compensated",
		"done, done, refused, done, done": "a b c b:undo a:undo => compensated",
		"done, done, timeout":             "a b c => stuck",
		"done, done, timeout, cancel":     "a b c => stuck",
		"done, done, timeout, done":       "a b c d => running",
		"done, done, timeout, refused":    "a b c b:undo => compensating",
		"done, done, done, refused":       "a b c d => stuck",
		"done, done, done, failed, skip":  "a b c d => completed",
		"done, refused, refused":          "a b a:undo => stuck",
		"done, refused, timeout, retry":   "a b a:undo a:undo => compensating",
		"done, cancel, cancel":            "a b b:undo => compensating",
		"done, skip, retry":               "a b => running",
	} {
		require.Equal(t, want, play("a b c! d", events), events)
	}
}

func TestChangedDefinition(t *testing.T) {
	for _, c := range []struct{ name, events, want string }{
		{"a renamed step does not run again", "done, deploy a2 b c! d, done, retry", "a b => stuck"},
		{"a rollback allows a retry", "done, deploy a2 b c! d, done, deploy a b c! d, retry, done", "a b b c => running"},
		{"a step that is not reached may be renamed", "done, deploy a b c2! d, done", "a b c2 => running"},
		{"skip forgets a removed earlier step", "done, deploy b c! d, done, skip, refused", "a b b => compensated"},
		{"skip passes a removed current step", "done, deploy a c! d, done, skip", "a b c => running"},
		{"skip passes a removed Undo", "done, cancel, deploy a c! d, done, skip", "a b b:undo a:undo => compensating"},
		{"skip first reports a new reason", "done, done, timeout, deploy a2 b c! d, skip", "a b c => stuck"},
		{"an inserted step runs", "done, deploy x a b c! d, done, done", "a b x c => running"},
		{"reordering omits no step", "deploy b a c! d, done, done", "a b c => running"},
		{"a step inserted before a sent pivot is omitted", "done, done, deploy x a b c! d, done, done", "a b c d => completed"},
		{"a step inserted before a passed pivot is omitted", "done, done, done, deploy x a b c! d, done", "a b c d => completed"},
		{"a step inserted before a former pivot is omitted", "done, done, deploy x a b c y d!, done, done", "a b c y d => running"},
		{"a step that moves before a passed pivot runs", "done, done, deploy x d a b c!, done, done", "a b c d => completed"},
		{"a step that may be new or moved needs an operator", "done, deploy x a! b c d, done", "a b => stuck"},
		{"retry runs that step", "done, deploy x a! b c d, done, retry", "a b x => running"},
		{"skip passes that step", "done, deploy x a! b c d, done, skip", "a b c => running"},
		{"a sent pivot stays one", "done, done, deploy a b c d!, timeout, cancel", "a b c => stuck"},
		{"a passed pivot stays passed", "done, done, done, deploy a b c d, refused", "a b c d => stuck"},
		{"a new earlier pivot applies", "done, deploy a! b c d, refused", "a b => stuck"},
		{"a current step that moves behind the pivot does not pass it", "done, deploy a c! b d, refused, done", "a b a:undo => compensated"},
		{"a step that loses its Undo to the pivot is undone by hand", "done, done, deploy a c! b d, refused, retry", "a b c => stuck"},
		{"skip passes a step that was undone by hand", "done, done, deploy a c! b d, refused, skip, done", "a b c a:undo => compensated"},
		{"a removed Undo is not passed over", "done, cancel, failed, deploy a b- c! d, retry", "a b b:undo => stuck"},
		{"a step that has lost its Undo is stuck", "done, done, deploy a b- c! d, refused", "a b c => stuck"},
		{"retry sends a restored Undo", "done, done, deploy a b- c! d, refused, deploy a b c! d, retry", "a b c b:undo => compensating"},
		{"skip passes a removed Undo", "done, done, deploy a b- c! d, refused, skip, done", "a b c a:undo => compensated"},
		{"a step that ran without an Undo needs none", "deploy a b- c! d, done, done, refused, done", "a b c a:undo => compensated"},
		{"nor does one that was adopted without", "deploy a b- c! d, b was done, done, done, refused, done", "a b c a:undo => compensated"},
	} {
		require.Equal(t, c.want, play("a b c! d", c.events), c.name)
	}
}

func TestRepliesOfAbandonedHistoryAreAdopted(t *testing.T) {
	for _, c := range []struct{ name, events, want string }{
		{"a duplicate changes nothing", "done, a was done, cancel, done, b was done, done, a was done", "a b b:undo a:undo => compensated"},
		{"an adopted step is still sent", "b was done, done, done", "a b c => running"},
		{"an adopted step is undone", "b was done, refused, done", "a b:undo => compensated"},
		{"a step is adopted during compensation", "cancel, b was done, done, done", "a a:undo b:undo => compensated"},
		{"an adopted pivot prevents compensation", "c was done, cancel, refused", "a => stuck"},
		{"an unknown step is not ignored", "x was done", "a => stuck"},
		{"an unknown step is forgotten for good", "x was done, skip, x was done, done", "a a b => running"},
		{"an Undo starts the compensation", "done, a:undo was done, done, done", "a b b:undo a:undo => compensated"},
		{"an Undo conflicts with a sent pivot", "done, done, a:undo was done, done, retry", "a b c => stuck"},
		{"skip settles a conflict", "done, done, a:undo was done, skip, a:undo was done, done, done", "a b c c d => completed"},
		{"an Undo conflicts with completion", "done, done, done, done, b:undo was done", "a b c d => stuck"},
		{"a pivot conflicts with compensation", "cancel, done, c was done, retry", "a a:undo => stuck"},
		{"skip settles an ended saga", "cancel, done, c was done, skip, c was done", "a a:undo => compensated"},
		{"its Undo settles a conflicting step", "cancel, done, b was done, b:undo was done", "a a:undo => compensated"},
		{"an open command is no failure", "a was sent, done, a was sent", "a b => running"},
		{"a step that may be done is undone", "b was sent, refused, done", "a b:undo => compensated"},
		{"a pivot that may be done is checked by hand", "c was sent, refused", "a => stuck"},
		{"a pivot that may be done can be refused", "c was sent, done, done, refused", "a b c b:undo => compensating"},
		{"a refusal covers its attempt", "refused, a was sent", "a => compensated"},
		{"a step that may be undone conflicts with completion", "done, done, done, done, b:undo was sent", "a b c d => stuck"},
		{"an open Undo settles no conflict", "cancel, done, b was done, b:undo was sent", "a a:undo => stuck"},
		{"a refused step has succeeded after all", "done, refused, b was done, done, done", "a b a:undo b:undo => compensated"},
	} {
		require.Equal(t, c.want, play("a b c! d", c.events), c.name)
	}
}

func TestCallRunsAgainIfItsResultLacksFinishedStep(t *testing.T) {
	for covers, want := range map[string]string{"": "c", "a,b": "c", "b": "b"} {
		saga := progress{ID: simulatedID, Phase: Running, Step: "b", Done: []string{"a"}, Attempt: 1}
		tr := &transition{progress: saga, plan: planOf("a b c"), user: &faultyFunctions{}}
		tr.receive(&message{ID: saga.commandID(), Outcome: outcomeDone, State: new([]byte), Covers: covers})
		require.True(t, tr.send)
		require.Equal(t, want, tr.Step, covers)
	}
}

func TestAdoptedStepsAreLimited(t *testing.T) {
	tr := &transition{progress: progress{ID: simulatedID}, plan: planOf("a"), user: &faultyFunctions{}}
	tr.start()
	for i := range 2 * maxAdopted {
		tr = &transition{progress: tr.progress, plan: tr.plan, user: tr.user}
		tr.receive(&message{ID: fmt.Sprint(simulatedID, ":x", i), Outcome: outcomeDone})
	}
	require.Len(t, tr.Undoable, 1+maxAdopted)
	require.ErrorContains(t, tr.why, "the saga has replies to 64 such steps")
}

func TestRepeatedRequestDoesNotActOnLaterState(t *testing.T) {
	saga := progress{ID: simulatedID, Phase: Running, Step: "b", Done: []string{"a"}, Attempt: 2, Stuck: true, Pivot: pivotPassed}
	for _, m := range []message{
		{Action: actionSkip, ID: simulatedID + ":a", Attempt: 2},
		{Action: actionRetry, ID: simulatedID + ":b", Attempt: 1},
		{Action: actionCancel, ID: deriveID("earlier")},
	} {
		tr := &transition{progress: saga, plan: planOf("a! b"), user: &faultyFunctions{}}
		tr.receive(&m)
		require.Equal(t, rejected, tr.ignored)
		require.ErrorContains(t, tr.why, "the saga has changed since")
		require.Equal(t, saga, tr.progress)
	}
}

// While a restore reads the reply topic, the saga is still backing off from the attempt before the one that was canceled.
func TestCancelDoesNotDependOnBackoffTimer(t *testing.T) {
	for attempt, backoff := range map[int]bool{1: true, 2: false} {
		for _, seen := range []int{1, 2} {
			saga := progress{ID: simulatedID, Phase: Running, Step: "a", Attempt: attempt, Backoff: backoff}
			tr := &transition{progress: saga, plan: planOf("a b!"), user: &faultyFunctions{}}
			tr.receive(&message{Action: actionCancel, ID: saga.commandID(), Attempt: seen})
			require.Equal(t, Compensating, tr.Phase)
		}
	}
}

func TestCallMayQueueBeforeItTimesOut(t *testing.T) {
	p := planOf("a")
	p.steps[0].undoCalls = true
	sent := &transition{plan: p, user: &faultyFunctions{}}
	sent.start()
	require.EqualValues(t, 100, sent.wake)
	called := &transition{progress: sent.progress, plan: p, user: sent.user}
	called.receive(&message{Action: actionCancel})
	require.EqualValues(t, 100+maxCallQueueing, called.wake)
}

func TestBackoffDoublesWithJitterUpToLimit(t *testing.T) {
	for base, limits := range map[int64]map[int]int64{
		1:         {1: 1, 2: 2},
		1000:      {1: 1000, 2: 2000, 3: 4000, 10: 300_000, 1 << 40: 300_000},
		3_600_000: {1: 3_600_000, 5: 3_600_000},
	} {
		for attempt, limit := range limits {
			waits := map[int64]bool{}
			for i := range 50 {
				tr := &transition{progress: progress{ID: deriveID(fmt.Sprint(i)), Step: "a", Attempt: attempt + 7, Spent: 7}, plan: planOf("a")}
				tr.plan.steps[0].backoff = base
				waits[tr.backoff()] = true
				require.True(t, tr.backoff() <= limit && 2*tr.backoff() >= limit, "base %d, attempt %d: %d", base, attempt, tr.backoff())
			}
			require.True(t, limit < 1000 || len(waits) > 25, "sagas that fail together retry at different times")
		}
	}
}
