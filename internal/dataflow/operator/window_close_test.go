package operator

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/window"
)

// fire closes the due windows and returns their final results.
func (a *aggregation) fire(watermark int64) []output[int64] {
	a.finals, a.updates = nil, nil
	more, err := a.op.Fire(&a.ctx, watermark, 100)
	require.NoError(a.t, err)
	require.False(a.t, more)
	return a.finals
}

// deadlines returns and clears the deadlines reported to the task.
func (a *aggregation) deadlines() []int64 {
	list := a.lowered
	a.lowered = nil
	return list
}

// A deadline is reported only if it is earlier than the previous one.
func TestDeadlines(t *testing.T) {
	a := newAggregation(t, sums("window"), tumbling10)
	a.pushAt(23, "k", 1)
	a.pushAt(24, "l", 1)
	a.pushAt(31, "k", 1)
	require.Equal(t, []int64{35}, a.deadlines())
	a.pushAt(9, "k", 1)
	require.Equal(t, []int64{15}, a.deadlines())
	require.EqualValues(t, 15, a.op.Deadline())
	require.Len(t, a.fire(15), 1)
	a.pushAt(25, "k", 1)
	a.pushAt(35, "k", 1)
	require.Empty(t, a.deadlines(), "the deadline is back at 35")
	a.pushAt(16, "k", 1)
	require.Equal(t, []int64{25}, a.deadlines())

	a = newAggregation(t, sums("session"), gap5)
	a.pushAt(20, "k", 1)
	a.pushAt(20, "l", 1)
	a.pushAt(25, "k", 1)
	require.Equal(t, []int64{29}, a.deadlines())
	a.pushAt(9, "k", 1)
	require.Equal(t, []int64{18}, a.deadlines())
	require.Len(t, a.fire(18), 1)
	a.pushAt(30, "l", 1)
	require.Empty(t, a.deadlines())
	a.pushAt(18, "m", 1) // the marker of the closed session at 9 expires at 28
	require.Equal(t, []int64{27}, a.deadlines())
}

// A window with unflushed changes emits a last update when it closes.
func TestWindowFinalResults(t *testing.T) {
	w := window.Millis(0, 10)
	a := newAggregation(t, sums("window"), tumbling10)
	a.ctx.Headers = header("a", "1")
	a.pushAt(3, "k", 1)
	a.commit(0)
	a.ctx.Headers = header("a", "2")
	a.pushAt(8, "k", 1)
	a.pushAt(2, "l", 1)
	require.Empty(t, a.fire(14))
	require.Equal(t, []output[int64]{
		{key: "k", value: 2, time: 9, carried: 9, window: w, headers: "a:2"},
		{key: "l", value: 1, time: 9, carried: 9, window: w, headers: "a:2"},
	}, a.fire(15))
	require.Equal(t, []output[int64]{
		{key: "k", value: 2, time: 8, carried: 8, window: w, headers: "a:2"},
		{key: "l", value: 1, time: 2, carried: 2, window: w, headers: "a:2"},
	}, a.updates)
	require.Empty(t, a.rows())
	require.Empty(t, a.fire(100))

	a = newAggregation(t, sums("window"), tumbling10)
	a.pushAt(3, "k", 1)
	a.commit(0)
	require.Len(t, a.fire(15), 1)
	require.Empty(t, a.updates, "the update was already emitted")
}

func TestSessionFinalResults(t *testing.T) {
	a := newAggregation(t, sums("session"), gap5)
	a.pushAt(3, "k", 1)
	a.commit(0)
	a.pushAt(8, "k", 1)
	require.Empty(t, a.fire(16))
	require.Equal(t, []output[int64]{{key: "k", value: 2, time: 8, carried: 8, window: window.Millis(3, 9)}}, a.fire(17))
	require.Equal(t, []output[int64]{
		{key: "k", time: 3, carried: 3, window: window.Millis(3, 4), deleted: true},
		{key: "k", value: 2, time: 8, carried: 8, window: window.Millis(3, 9)},
	}, a.updates)
	require.Empty(t, a.rows())

	a.pushAt(53, "k", 1)
	a.commit(0)
	require.Len(t, a.fire(100), 1)
	require.Empty(t, a.updates, "the update was already emitted")
}

// When a session's bounds change, its previously emitted window gets a tombstone.
func TestUpdatesOfSessions(t *testing.T) {
	session := func(first, last, value, ms, carried int64) output[int64] {
		return output[int64]{key: "k", value: value, time: ms, carried: carried, window: window.Millis(first, last+1), deleted: value == 0}
	}
	a := newAggregation(t, sums("session"), gap5)
	a.pushAt(20, "k", 1)
	require.Equal(t, []output[int64]{session(20, 20, 1, 20, 0)}, a.commit(0))
	a.pushAt(20, "k", 1)
	require.Equal(t, []output[int64]{session(20, 20, 2, 20, 20)}, a.commit(50), "in the same window")
	a.pushAt(25, "k", 1)
	require.Equal(t, []output[int64]{session(20, 20, 0, 20, 20), session(20, 25, 3, 25, 22)}, a.commit(22), "grown at its end")
	a.pushAt(15, "k", 1)
	require.ElementsMatch(t, []output[int64]{session(20, 25, 0, 25, 0), session(15, 25, 4, 25, 0)}, a.commit(0), "grown at its start")
	a.pushAt(35, "k", 1)
	a.pushAt(30, "k", 1)
	require.Equal(t, []output[int64]{session(15, 25, 0, 25, 0), session(15, 35, 6, 35, 0)}, a.commit(0),
		"a session that was never emitted needs no tombstone")
	a.pushAt(50, "k", 1)
	a.commit(0)
	a.pushAt(45, "k", 1)
	a.pushAt(40, "k", 1)
	require.ElementsMatch(t, []output[int64]{session(15, 35, 0, 35, 0), session(50, 50, 0, 50, 0), session(15, 50, 9, 50, 0)}, a.commit(0))
}

// The time of a merged session is that of its latest record, also before 1970.
func TestTimeOfMergedSessions(t *testing.T) {
	for _, order := range [][]int64{{-20, -10, -15}, {-10, -20, -15}, {-20, -15, -10}, {-15, -10, -20}, {-10, -15, -20}} {
		a := newAggregation(t, sums("session"), gap5)
		for _, ms := range order {
			a.pushAt(ms, "k", 1)
		}
		updates := a.commit(-100)
		require.Equal(t, []output[int64]{{key: "k", value: 3, time: -10, carried: -100, window: window.Millis(-20, -9)}}, updates, "%v", order)
	}
}

// A record is late if its window is closed according to its carried watermark, the task's watermark or the store.
func TestLateRecords(t *testing.T) {
	a := newAggregation(t, sums("window"), tumbling10)
	a.ctx.Carried = 14
	a.pushAt(9, "k", 1)
	require.Empty(t, a.late)
	a.ctx.Carried = 15
	a.pushAt(9, "k", 2)
	require.Equal(t, []output[int64]{{key: "k", value: 2, time: 9, carried: 15}}, a.late)
	require.EqualValues(t, 1, a.drops(flow.Late))
	a.ctx.Carried = 0
	a.ctx.Fired = 15 // although the store has not closed the window
	a.pushAt(9, "k", 4)
	require.EqualValues(t, 1, a.drops(flow.Late))
	a.ctx.Fired = 0
	require.Len(t, a.fire(15), 1)
	a.pushAt(9, "k", 8)
	require.EqualValues(t, 1, a.drops(flow.Late))
	require.Len(t, a.late, 3)

	spec := sums("window")
	spec.Delay = 4 // 4 ms behind the task
	a = newAggregation(t, spec, tumbling10)
	a.ctx.Fired = 18
	a.pushAt(9, "k", 1)
	require.Zero(t, a.drops(flow.Late))
	a.ctx.Fired = 19
	a.pushAt(9, "k", 1)
	require.EqualValues(t, 1, a.drops(flow.Late))
}

// A record that is late for only some windows is counted for those, but is not sent to the late output.
func TestPartlyLate(t *testing.T) {
	a := newAggregation(t, sums("window"), func(t *flow.Env, s Spec[string, int64, int64]) (flow.Push[string, int64], error) {
		return Windowed(t, s, windowdef.Hopping(10*time.Millisecond, 4*time.Millisecond))
	})
	a.ctx.Carried = 14
	a.pushAt(13, "k", 1) // in [4,14), [8,18) and [12,22)
	require.EqualValues(t, 1, a.drops(flow.Late))
	require.Empty(t, a.late)
	require.Len(t, a.rows(), 2)
	a.pushAt(13, "k", 13)
	require.EqualValues(t, 1, a.task.Drops[flow.DropKey{Node: node, Reason: flow.Failed}], "after a failure, no window is tried")
}

func TestLateForSessions(t *testing.T) {
	a := newAggregation(t, sums("session"), gap5)
	a.ctx.Carried = 18
	a.pushAt(10, "k", 1) // closes at 19
	require.Zero(t, a.drops(flow.Late))
	a.ctx.Carried = 19
	a.pushAt(10, "l", 1)
	require.EqualValues(t, 1, a.drops(flow.Late))
	a.pushAt(15, "k", 1)
	require.EqualValues(t, 1, a.drops(flow.Late), "it would extend a session that its carried watermark has closed")
	require.Len(t, a.late, 2)

	a.ctx.Carried, a.ctx.Fired = 0, 19
	a.pushAt(10, "l", 1)
	require.EqualValues(t, 1, a.drops(flow.Late))
	a.ctx.Fired = 0
	a.pushAt(10, "l", 1)
	a.pushAt(15, "l", 1)
	require.Zero(t, a.drops(flow.Late))
	require.Len(t, a.fire(19), 1)
	a.pushAt(15, "k", 1)
	require.EqualValues(t, 1, a.drops(flow.Late), "it touches the session that has been closed")
	a.pushAt(10, "m", 1)
	require.EqualValues(t, 1, a.drops(flow.Late), "a new session for it would already be closed")
	a.pushAt(11, "m", 1)
	require.Zero(t, a.drops(flow.Late))
}

// The operator reports its store's closing progress and first needed changelog offset.
func TestProgress(t *testing.T) {
	for name, deadline := range map[string]int64{"window": 15, "session": 12} {
		a := newAggregation(t, sums(name), kinds[name].build)
		a.pushAt(3, "k", 1)
		a.commit(0)
		require.Equal(t, deadline, a.op.Deadline(), name)
		from, cut := a.op.NeededFrom(deadline - 1)
		require.True(t, cut)
		require.Zero(t, from)
		a.fire(deadline)
		require.Equal(t, deadline, a.op.Progress().Closed)
		a.commit(deadline)
		a.fire(100) // also expires the markers of closed sessions
		a.commit(100)
		from, cut = a.op.NeededFrom(100)
		require.True(t, cut)
		require.EqualValues(t, a.commits, from)
	}
}

func TestFireResumesAfterLimit(t *testing.T) {
	for name, deadline := range map[string]int64{"window": 15, "session": 12} {
		a := newAggregation(t, sums(name), kinds[name].build)
		require.EqualValues(t, math.MinInt64, a.op.Resume())
		for _, k := range []string{"a", "b", "c"} {
			a.pushAt(3, k, 1)
		}
		steps := 1
		for more := true; more; steps++ {
			var err error
			more, err = a.op.Fire(&a.ctx, 100, 1)
			require.NoError(t, err)
			require.LessOrEqual(t, len(a.finals), steps)
			if more && len(a.finals) < 3 {
				require.Equal(t, deadline, a.op.Resume(), "Fire must resume where it was interrupted")
			}
		}
		require.Len(t, a.finals, 3)
		require.Greater(t, steps, 3)
		require.EqualValues(t, math.MinInt64, a.op.Resume())
	}
}
