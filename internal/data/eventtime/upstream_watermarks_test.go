package eventtime_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirstream/weir/internal/data/eventtime"
)

func TestUpstreamsRejectUnknownTasks(t *testing.T) {
	u := eventtime.NewUpstreams(2, 10)
	require.NoError(t, u.Hear(eventtime.Progress{Task: 0, Tasks: 2, Watermark: 30}))
	for _, c := range []struct {
		p    eventtime.Progress
		want string
	}{
		{eventtime.Progress{Task: 1, Tasks: 3, Watermark: 50}, "upstream task 1 reports a task count of 3, but the topology has 2"},
		{eventtime.Progress{Task: 2, Tasks: 2, Watermark: 50}, "upstream task number 2 is invalid for 2 tasks"},
		{eventtime.Progress{Task: 1, Tasks: 1, Watermark: 50}, "upstream task number 1 is invalid for 1 tasks"},
		{eventtime.Progress{Task: -1, Tasks: 2, Watermark: 50}, "upstream task number -1 is invalid"},
		{eventtime.Progress{}, "upstream task number 0 is invalid for 0 tasks"},
	} {
		require.ErrorContains(t, u.Hear(c.p), c.want)
		require.Equal(t, int64(10), u.Watermark(), "an error changes nothing")
	}
	task, heard := u.Holder()
	require.Equal(t, 1, task)
	require.False(t, heard)
}

// Reports from before a source gained partitions stay valid, and the watermark waits for the new tasks.
func TestUpstreamsAfterPartitionIncrease(t *testing.T) {
	u := eventtime.NewUpstreams(2, 10)
	require.NoError(t, u.Hear(eventtime.Progress{Task: 0, Tasks: 1, Watermark: 30}))
	require.Equal(t, int64(10), u.Watermark())
	require.NoError(t, u.Hear(eventtime.Progress{Task: 1, Tasks: 2, Watermark: 20}))
	require.Equal(t, int64(20), u.Watermark())
}

// In the model, each upstream task is at the maximum of its reports. The partition's watermark starts at the floor, is the
// minimum over non-idle tasks or the maximum if all are idle, and never decreases.
func TestUpstreamsMatchModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 5).Draw(t, "tasks")
		mark := rapid.OneOf(rapid.Int64Range(-20, 20), rapid.SampledFrom([]int64{eventtime.None, eventtime.Infinite}))
		floor := mark.Draw(t, "floor")
		u, model := eventtime.NewUpstreams(n, floor), newNaive(n, floor)
		for range rapid.IntRange(0, 40).Draw(t, "records") {
			p := eventtime.Progress{
				Task: int32(rapid.IntRange(0, n-1).Draw(t, "task")), Tasks: int32(n),
				Watermark: mark.Draw(t, "watermark"), Idle: rapid.Bool().Draw(t, "idle"),
			}
			require.NoError(t, u.Hear(p))
			model.inputs[p.Task] = max(model.inputs[p.Task], p.Watermark)
			model.move() // the reported watermark applies before the idle flag
			model.idle[p.Task] = p.Idle
			model.move()
			require.Equal(t, model.at, u.Watermark())
			require.Equal(t, model.allIdle(), u.Idle())
		}
	})
}
