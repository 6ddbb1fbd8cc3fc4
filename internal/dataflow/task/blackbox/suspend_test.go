package task_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/task"
)

// A savepoint relies on a suspended task committing nothing, however much time passes.
func TestSuspendedTaskHasNothingToCommit(t *testing.T) {
	f := newFixture(t, twoRepartitions(), 1)
	tk := f.open(0, 0)
	tk.Add("left", []*kgo.Record{rec("left", 0, 5000)}, 1)
	run(t, tk)
	commit(t, tk, 1)

	tk.Suspend(true)
	for range 3 {
		f.now += 60_000
		tk.Tick(f.now, false, func(string, int32) { t.Error("a suspended task must not check whether it is idle") })
	}
	require.False(t, tk.Changed())
	writer := task.NewWatermarkWriter(f.plan, func(string) int32 { return 1 }, task.MinWatermarkInterval)
	require.False(t, writer.Due([]*task.Task{tk}, f.now))

	tk.Suspend(false)
	require.True(t, writer.Due([]*task.Task{tk}, f.now))
	for range 3 {
		f.now += 60_000
		tk.Tick(f.now, false, func(topic string, _ int32) { tk.ReportEndOffset(topic, f.now, 1) })
	}
	require.True(t, tk.Idle())

	commit(t, tk, 2)
	tk.Suspend(true)
	tk.Add("left", []*kgo.Record{rec("left", 1, 6000)}, 2)
	require.False(t, tk.Ready())
	tk.Suspend(false)
	require.True(t, tk.Ready())
}
