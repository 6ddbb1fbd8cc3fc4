package task_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/stream"
)

// openReader opens a task that reads the last of a chain of repartition topics. report sends it one watermark record, and
// returns its watermark.
func openReader(t *testing.T, topics ...string) (tk *task.Task, report func(...eventtime.Progress) int64) {
	top := stream.New("app")
	s := top.Stream(left)
	for _, name := range topics {
		s = s.Repartition(name)
	}
	s.To(out)
	tk = newFixture(t, top, 2).open(int32(len(topics)), 0)
	in := tk.InputList()[0]
	return tk, func(entries ...eventtime.Progress) int64 {
		r := &kgo.Record{
			Topic: in.Topic, Offset: in.Position(), Value: reportOf(entries...),
			Headers: []kgo.RecordHeader{{Key: flow.ControlHeader}},
		}
		tk.Add(in.Topic, []*kgo.Record{r}, r.Offset+1)
		run(t, tk)
		return tk.Watermark()
	}
}

// reportOf returns the value of a watermark record in which the writers keep no order.
func reportOf(entries ...eventtime.Progress) []byte {
	var record repartition.ProgressRecord
	for _, p := range entries {
		record.Writers = append(record.Writers, repartition.Unordered(p))
	}
	return record.Append(nil)
}

func activeAt(task int32, w int64) eventtime.Progress {
	return eventtime.Progress{Task: task, Tasks: 2, Watermark: w}
}

func idleAt(task int32, w int64) eventtime.Progress {
	return eventtime.Progress{Task: task, Tasks: 2, Watermark: w, Idle: true}
}

func TestWritersThatResumeTogetherAllCount(t *testing.T) {
	_, report := openReader(t, "first")
	require.EqualValues(t, 10, report(idleAt(0, 10), idleAt(1, 5)))
	require.EqualValues(t, 20, report(activeAt(0, 90), activeAt(1, 20)))
}

func TestIdleWriterThatOnlyLagsHoldsWatermark(t *testing.T) {
	tk, report := openReader(t, "first", "second")
	require.EqualValues(t, 10, report(idleAt(0, 10), idleAt(1, 10)))
	require.True(t, tk.Idle())
	require.EqualValues(t, 10, report(activeAt(0, 90)), "task 1 has yet to read the records that woke task 0")
	require.EqualValues(t, 10, report(idleAt(0, 90)))
	require.EqualValues(t, 90, report(idleAt(1, 90)))
}

func TestBoundedRunWaitsForWriterThatWasIdleInEarlierRun(t *testing.T) {
	_, report := openReader(t, "first")
	report(idleAt(0, 10), idleAt(1, 10))
	require.EqualValues(t, 10, report(activeAt(0, eventtime.Infinite)))
	require.EqualValues(t, 50, report(activeAt(1, 50)))
	require.Equal(t, eventtime.Infinite, report(activeAt(1, eventtime.Infinite)))
}
