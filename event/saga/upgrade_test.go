package saga

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// sharedSignals holds the rows of version 610407de for a saga whose steps w1 and w2 both have the signals x, y and z.
var sharedSignals = memoryRows{
	"1:w1": "x", "1:w2": "x", "1#2:1": "x", "1#2:2": "y", "1#2:3": "z", "1#2:4": "x", "1#2:5": "y", "1#2:6": "z",
	"1#2": `{"waiting":[{"number":1,"step":"w1","event_id":"x","shared":true},{"number":2,"step":"w1","event_id":"y"},` +
		`{"number":3,"step":"w1","event_id":"z"},{"number":4,"step":"w2","event_id":"x","shared":true},` +
		`{"number":5,"step":"w2","event_id":"y"},{"number":6,"step":"w2","event_id":"z"}],"added":6}`,
}

// The cases are the states in which c6150998 can have left that saga.
func TestInboxFollowsFormat1(t *testing.T) {
	for want, change := range map[string]func(r *signalRun){
		"map[w1:[x] w2:[y]] [z]": func(*signalRun) {},
		"map[w2:[y]] [z]":        func(r *signalRun) { r.saga.Done = []string{"w1"} },
		"map[w1:[y] w2:[z]] [n]": func(r *signalRun) { r.rows["1:w1"] = "n" },
		"map[w1:[y] w2:[z]] []": func(r *signalRun) {
			r.saga.Signals = []string{"w2"}
			delete(r.rows, "1:w1")
		},
		"map[w1:[m] w2:[n]] []": func(r *signalRun) { r.rows = memoryRows{"1:w1": "m", "1:w2": "n"} },
	} {
		r := newSignalRun(planOf("a! w1 w2"))
		r.rows, r.saga.Signals = maps.Clone(sharedSignals), []string{"w1", "w2"}
		change(r)
		r.answer()
		require.Equal(t, want, fmt.Sprint(r.consumed, r.reported))
		r.run((*transition).fire)
		require.Empty(t, r.rows)
	}
}

// An inspectedCoordinator shows its state to a test at each start, instead of starting a saga.
type inspectedCoordinator struct {
	*coordinator[string]
	inspect *func(c *coordinator[string])
}

func (c inspectedCoordinator) Process(ctx *stream.Context[Status[string]], r stream.Record[string, input[string]]) error {
	if !r.Value.IsStart {
		return c.coordinator.Process(ctx, r)
	}
	(*c.inspect)(c.coordinator)
	return nil
}

// Version 610407de may run the saga next. It takes a Shared signal that Signals lacks for a consumed one, and a step in Signals for one
// that a signal has finished. The transition here only rejects a signal, so it has no other reason to save the progress.
func TestUpgradeClearsSharedSignalsAndRowsTogether(t *testing.T) {
	var inspect func(c *coordinator[string])
	top, in := stream.New("app"), stream.NewTopic("in", serde.String, serde.JSON[input[string]]())
	def := &definition[string]{plan: *newSignalRun(planOf("a! w1 w2")).plan}
	top.Stream(in).Process("saga", func(op *stream.Operator) inspectedCoordinator {
		return inspectedCoordinator{def.newCoordinator(op), &inspect}
	}).Side(timeoutsTag).To(stream.NewTopic("replies", serde.String, serde.Bytes))
	d := streamtest.New(t, top)
	withState := func(f func(c *coordinator[string])) {
		inspect = f
		d.Send(in, "key", startInput(""), time.UnixMilli(1))
	}

	withState(func(c *coordinator[string]) {
		c.store.primary.Set(progress{ID: "1", Phase: Running, Step: "a", Attempt: 1, Signals: []string{"w1", "w2"}})
		for key, value := range sharedSignals {
			c.signals.Put(key, []byte(value))
		}
	})
	d.Send(in, "key", replyInput[string]([]byte(`{"signal":"removed"}`)), time.UnixMilli(1))
	var saga progress
	rows := memoryRows{}
	withState(func(c *coordinator[string]) {
		saga, _ = c.store.primary.Get()
		for key := range sharedSignals {
			if value, exists := c.signals.Get(key); exists {
				rows.Put(key, value)
			}
		}
	})
	require.Equal(t, progress{ID: "1", Phase: Running, Step: "a", Attempt: 1}, saga)
	want := maps.Clone(sharedSignals)
	delete(want, "1:w1")
	delete(want, "1:w2")
	want["1#2"] = strings.ReplaceAll(want["1#2"], `,"shared":true`, "")
	require.Equal(t, want, rows)
}

func TestReportOfDoubtIsDistinctWithoutThatField(t *testing.T) {
	for reason, want := range map[string]bool{"it has no event ID, and may be the same event as signal x": true, "another": false} {
		m, err := decodeMessage(fmt.Appendf(nil, `{"signal":"w","outcome":%q,"error":%q}`, outcomeUnmatched, reason))
		require.NoError(t, err)
		require.Equal(t, want, m.Distinct, reason)
	}
}

// Release 5542c78c does not record which steps a compensation has covered.
func TestDuplicateReplyToCompensationOfEarlierReleaseIsIgnored(t *testing.T) {
	tr := &transition{progress: progress{ID: simulatedID, Phase: Compensated}, plan: planOf("a b!"), user: &faultyFunctions{}}
	tr.receive(&message{ID: simulatedID + ":a", Outcome: outcomeDone})
	require.Equal(t, stale, tr.ignored)
}

// A saga that a release has left stuck is recognized by this reason, and would otherwise ignore an operator's retry.
func TestReasonOfLateStepKeepsItsStoredText(t *testing.T) {
	late := transition{plan: &plan{}, progress: progress{Step: "insure"}}
	require.Equal(t, "step insure has not run, but precedes the pivot, which the saga has passed; retry to run it, or skip it",
		late.describeLateStep())
}
