package inspect

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/job/describe"
)

// Idle inputs never hold back a task's watermark. An input without records does, unless it is idle.
func TestListFindsInputThatLimitsWatermark(t *testing.T) {
	input := func(topic string, at int64, idle bool) Input {
		return Input{Topic: topic, Meta: checkpoint.Meta{Partition: at, Task: 5, Idle: idle}}
	}
	for _, c := range []struct {
		left, right Input
		want        string
	}{
		{input("left", 5, false), input("right", 7, false), "left"},
		{input("left", 5, true), input("right", 7, false), "right"},
		{input("left", 5, false), input("right", eventtime.None, false), "right"},
		{input("left", 5, false), input("right", eventtime.None, true), "left"},
		{input("left", 5, true), input("right", 7, true), ""},
		{input("left", eventtime.Infinite, false), input("right", 7, true), ""},
	} {
		app := App{Inputs: []Input{c.left, c.right}}
		list := app.List(&describe.Topology{Subs: []describe.Sub{{Operators: []describe.Operator{
			{Kind: "source", Topic: "left", Timing: &describe.Timing{}}, {Kind: "source", Topic: "right", Timing: &describe.Timing{}},
		}}}})
		require.Len(t, list, 1)
		if c.want == "" {
			require.Nil(t, list[0].Holding, "%+v", c)
			continue
		}
		require.Equal(t, c.want, list[0].Holding.Topic, "%+v", c)
	}
}

func TestAppWatermarkIgnoresIdleTasksWithoutRecords(t *testing.T) {
	lowest := func(inputs ...Input) int64 { return (&App{Inputs: inputs}).Watermark() }
	active := func(at int64) Input { return Input{Meta: checkpoint.Meta{Task: at}} }
	idle := func(at int64) Input { return Input{Meta: checkpoint.Meta{Task: at, Idle: true}} }
	require.EqualValues(t, 7, lowest(active(7), idle(eventtime.None)))
	require.EqualValues(t, 5, lowest(active(7), idle(5)))
	require.Equal(t, eventtime.None, lowest(active(7), active(eventtime.None)))
	require.Equal(t, eventtime.None, lowest(idle(eventtime.None)))
	require.Equal(t, eventtime.None, lowest())
}

func TestListOfAnOutlinePassesOverATableThatTheWatermarkIgnores(t *testing.T) {
	outline := &describe.Topology{Subs: []describe.Sub{{Operators: []describe.Operator{
		{Kind: "source", Topic: "orders"}, {Kind: "source", Topic: "tiers"},
	}}}}
	for orders, want := range map[int64]string{5: "orders", 9: "tiers"} {
		app := App{Inputs: []Input{
			{Topic: "orders", Meta: checkpoint.Meta{Partition: orders, Task: 5}}, {Topic: "tiers", Meta: checkpoint.Meta{Partition: 2, Task: 5}},
		}}
		require.Equal(t, want, app.List(outline)[0].Holding.Topic)
	}
}
