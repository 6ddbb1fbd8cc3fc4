package task_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const againTopic = "app-again-repartition"

// twoRepartitions writes two repartition topics, one downstream of windows with a 30 ms grace period.
func twoRepartitions() *stream.Topology {
	top := stream.New("app")
	s := top.Stream(left, stream.Watermarks(watermark.Bounded(0).Idle(time.Second)))
	s.Repartition("again").To(out)
	w := s.GroupByKey().Windowed(window.Tumbling(10 * time.Millisecond).Grace(30 * time.Millisecond)).Count("counts")
	w.Final().MapRecord(func(r stream.Record[string, int64]) string { return r.Key }).Repartition("results").To(out)
	return top
}

// takeWatermarks consumes a topic's watermark records, checks that every partition got one, and returns the content of
// the last.
func (f *fixture) takeWatermarks(topic string) []eventtime.Progress {
	f.t.Helper()
	var last []eventtime.Progress
	next, rest := int32(0), f.sent[:0]
	for _, r := range f.sent {
		if r.Topic != topic || len(r.Headers) != 1 || r.Headers[0].Key != flow.ControlHeader {
			rest = append(rest, r)
			continue
		}
		if r.Partition == 0 {
			next = 0
		}
		require.Equal(f.t, next, r.Partition)
		record, err := repartition.ParseProgress(r.Value, nil)
		require.NoError(f.t, err)
		var ps []eventtime.Progress
		for _, p := range record.Writers {
			ps = append(ps, p.Progress)
		}
		require.True(f.t, next == 0 || len(ps) == len(last))
		next, last = next+1, ps
	}
	require.True(f.t, next == 0 || next == f.partitions)
	f.sent = rest
	return last
}

func TestWatermarkRecords(t *testing.T) {
	f := newFixture(t, twoRepartitions(), 2)
	c := task.NewWatermarkWriter(f.plan, func(string) int32 { return 2 }, task.MinWatermarkInterval)
	one, two := f.open(0, 1), f.open(0, 0)
	reader := f.open(1, 0)
	tasks := []*task.Task{one, reader}
	write := func(topic string) []eventtime.Progress {
		t.Helper()
		due := c.Due(tasks, f.now)
		require.NoError(t, c.Write(tasks, f.now, f))
		ps := f.takeWatermarks(topic)
		require.True(t, due || ps == nil, "Write sent a record although Due was false")
		return ps
	}

	none := eventtime.None
	require.Equal(t, []eventtime.Progress{{Task: 1, Tasks: 2, Watermark: none}}, write(againTopic), "a task has started")
	offsets, err := one.Offsets()
	require.NoError(t, err)
	require.Len(t, offsets, 1, "a task listed in a watermark record must commit offsets")
	offsets, err = reader.Offsets()
	require.NoError(t, err)
	require.Empty(t, offsets)
	require.Nil(t, write(againTopic), "nothing has changed")

	one.Add("left", []*kgo.Record{rec("left", 0, 100)}, 1)
	run(t, one)
	require.Nil(t, write(againTopic), "the minimum interval has not elapsed")
	f.now += task.MinWatermarkInterval
	require.NoError(t, c.Write(tasks, f.now, f))
	require.Equal(t, []eventtime.Progress{{Task: 1, Tasks: 2, Watermark: 100}}, f.takeWatermarks(againTopic))
	require.Equal(t, []eventtime.Progress{{Task: 1, Tasks: 2, Watermark: 70}}, f.takeWatermarks("app-results-repartition"),
		"the grace period delays the watermark by 30 ms")

	const newWriterInterval = 2 * 4 // ms, for two partitions
	tasks = []*task.Task{one, two, reader}
	f.now += newWriterInterval
	require.Equal(t, []eventtime.Progress{{Task: 0, Tasks: 2, Watermark: none}, {Task: 1, Tasks: 2, Watermark: 100}},
		write(againTopic), "a new task does not wait for the minimum interval")
	f.takeWatermarks("app-results-repartition")

	f.now += 999 - task.MinWatermarkInterval - newWriterInterval
	require.Nil(t, write(againTopic))
	f.now++
	require.Len(t, write(againTopic), 2, "an idle timeout has passed since the first report")

	f.now += task.MaxWatermarkInterval - 1
	require.Nil(t, write(againTopic))
	f.now++
	require.Len(t, write(againTopic), 2, "unchanged watermarks are resent periodically")

	f.now += 1000
	two.Tick(f.now, false, func(topic string, _ int32) { two.ReportEndOffset(topic, f.now, 0) })
	require.Equal(t, []eventtime.Progress{{Task: 0, Tasks: 2, Watermark: none, Idle: true}, {Task: 1, Tasks: 2, Watermark: 100}},
		write(againTopic))
}
