package task_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

var noDisorder = stream.Watermarks(watermark.Bounded(0))

// merged reads two topics into one.
func merged(opts ...stream.SourceOption) *stream.Topology {
	top := stream.New("app")
	top.Stream(left, opts...).Merge(top.Stream(right, opts...)).To(out)
	return top
}

func TestInputsMergeInTimestampOrder(t *testing.T) {
	f := newFixture(t, merged(), 1)
	tk := f.open(0, 0)
	tk.Add("left", []*kgo.Record{rec("left", 0, 10), rec("left", 1, 30)}, 2)
	tk.Add("right", []*kgo.Record{rec("right", 0, 20), rec("right", 1, 20), rec("right", 2, 40)}, 3)
	run(t, tk)
	require.Equal(t, []string{"left-0", "right-0", "right-1", "left-1", "right-2"}, f.values("out"))
	require.Equal(t, int64(30), tk.Watermark())
}

// The task waits for an input with unfetched records, which may be older, but not for a fully consumed one.
func TestWaitsForAnInputThatIsBehind(t *testing.T) {
	f := newFixture(t, merged(), 1)
	tk := f.open(0, 0)
	tk.Add("right", nil, 2)
	tk.Add("left", []*kgo.Record{rec("left", 0, 10)}, 1)
	run(t, tk)
	require.Empty(t, f.values("out"))
	require.False(t, tk.Ready())
	tk.Add("right", []*kgo.Record{rec("right", 0, 5), rec("right", 1, 15)}, 2)
	run(t, tk)
	require.Equal(t, []string{"right-0", "left-0", "right-1"}, f.values("out"))
	tk.Add("left", []*kgo.Record{rec("left", 1, 50)}, 2)
	run(t, tk)
	require.Equal(t, []string{"left-1"}, f.values("out"))
}

func TestRefetchedRecordsAreIgnored(t *testing.T) {
	f := newFixture(t, merged(), 1)
	tk := f.open(0, 0, checkpoint.Offset{Topic: "left", Offset: 2, Meta: checkpoint.NoMeta},
		checkpoint.Offset{Topic: "right", Meta: checkpoint.NoMeta})
	tk.Add("left", []*kgo.Record{rec("left", 0, 1), rec("left", 1, 1), rec("left", 2, 1)}, 3)
	tk.Add("left", []*kgo.Record{rec("left", 1, 1), rec("left", 2, 1), rec("left", 5, 1)}, 6) // 3 and 4 were compacted, or aborted
	tk.Add("nobody", []*kgo.Record{rec("nobody", 0, 1)}, 1)
	run(t, tk)
	require.Equal(t, []string{"left-2", "left-5"}, f.values("out"))
	require.Equal(t, int64(6), commit(t, tk, 1)[0].Offset)
}

// C16: a partition with unfetched records is not idle.
func TestLaggingInputIsNotIdle(t *testing.T) {
	top := stream.New("app")
	top.Stream(left, stream.Watermarks(watermark.Bounded(0).Idle(time.Second))).To(out)
	f := newFixture(t, top, 1)
	tk := f.open(0, 0)
	tick := func() (requested bool) {
		f.now += 1000
		tk.Tick(f.now, false, func(string, int32) { requested = true })
		return requested
	}
	require.True(t, tick())
	tk.ReportEndOffset("left", f.now, 3)
	require.False(t, tk.Idle(), "three records are still to come")
	tk.Add("left", []*kgo.Record{rec("left", 2, 1)}, 3)
	run(t, tk)
	require.False(t, tick(), "a record arrived within the timeout")
	require.True(t, tick())
	tk.ReportEndOffset("left", f.now, 3)
	require.True(t, tk.Idle())
	tk.Add("left", []*kgo.Record{rec("left", 3, 1)}, 4)
	run(t, tk)
	require.False(t, tk.Idle())
	f.now += 1000
	tk.Tick(f.now, true, func(string, int32) { t.Fatal("a paused partition must not be checked for idleness") })
}

func TestBadRecordsOfInternalTopicsStopTheTask(t *testing.T) {
	top := stream.New("app")
	top.Stream(left, stream.OnError(stream.Skip())).Repartition("again").To(out)
	control := []kgo.RecordHeader{{Key: flow.ControlHeader}}
	for name, c := range map[string]struct {
		rec  *kgo.Record
		want string
	}{
		"foreign record": {rec("app-again-repartition", 7, 1),
			"partition 0, offset 7: the record was not written by this application"},
		"number of tasks": {
			&kgo.Record{Topic: "app-again-repartition", Offset: 8, Headers: control,
				Value: reportOf(eventtime.Progress{Task: 0, Tasks: 3})},
			"app-again-repartition, partition 0, offset 8: invalid watermark record (expecting 2 upstream tasks): " +
				"upstream task 0 reports a task count of 3",
		},
		"corrupt": {&kgo.Record{Topic: "app-again-repartition", Headers: control, Value: []byte{9}}, "watermark record has version 9"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, top, 2)
			tk := f.open(1, 0)
			tk.Add("app-again-repartition", []*kgo.Record{c.rec}, 9)
			_, err := tk.Step(2)
			require.ErrorContains(t, err, c.want)
		})
	}
}

// A task cannot commit while window closing is paused at a key that is too long for the offset metadata.
func TestPositionMustFitIntoMetadata(t *testing.T) {
	top := stream.New("app")
	w := top.Stream(left, noDisorder).GroupByKey().Windowed(window.Tumbling(10 * time.Millisecond))
	w.Count("counts").Final().MapRecord(func(r stream.Record[string, int64]) string { return r.Key }).To(out)
	f := newFixture(t, top, 1)
	tk := f.open(0, 0)
	var recs []*kgo.Record
	for i := range task.CloseStep + 5 {
		r := rec("left", int64(i), 1)
		r.Key = []byte(string(rune('a'+i%20)) + strings.Repeat("x", 4000) + string(rune(0x100+i)))
		recs = append(recs, r)
	}
	tk.Add("left", append(recs, rec("left", int64(len(recs)), 10)), int64(len(recs))+1)
	for !tk.Firing() {
		_, err := tk.Step(100)
		require.NoError(t, err)
	}
	require.False(t, tk.MayCommit())
	run(t, tk)
	require.True(t, tk.MayCommit())
	require.Len(t, f.values("out"), task.CloseStep+5)
}

// An unchanged task commits nothing. A changed task commits all inputs, so that the group generation fences it.
func TestOffsetsNameAllInputsOrNone(t *testing.T) {
	f := newFixture(t, merged(), 1)
	tk := f.open(0, 0)
	require.Empty(t, commit(t, tk, 1))
	tk.Add("left", []*kgo.Record{rec("left", 0, 10)}, 1)
	run(t, tk)
	orderAt := func(ms int64) string {
		return repartition.Position{Cut: repartition.Rank{Time: ms}, Order: 10, Passed: eventtime.Infinite}.Encode()
	}
	none := eventtime.None
	require.Equal(t, []checkpoint.Offset{
		{Topic: "left", Offset: 1, Meta: checkpoint.Meta{Partition: 10, Task: none, Fired: none, Order: orderAt(10)}},
		{Topic: "right", Meta: checkpoint.Meta{Partition: none, Task: none, Fired: none, Order: orderAt(none)}},
	}, commit(t, tk, 2))
	require.Empty(t, commit(t, tk, 3))
	tk.MarkWatermarkSent()
	require.Len(t, commit(t, tk, 4), 2)
	require.Empty(t, commit(t, tk, 5))
}

func TestBoundedRunEndsAtInfinity(t *testing.T) {
	f := newFixture(t, merged(), 1)
	tk := f.open(0, 0)
	end := func(topic string, _ int32) int64 { return map[string]int64{"left": 2, "right": 0}[topic] }
	tk.SetLimits(func(in *task.Input) task.Limit { return task.FinalLimit(in, end) })
	require.False(t, tk.Done())
	tk.Add("left", []*kgo.Record{rec("left", 0, 10), rec("left", 1, 30), rec("left", 2, 90)}, 3)
	run(t, tk)
	require.True(t, tk.Done())
	require.Equal(t, []string{"left-0", "left-1"}, f.values("out"))
	offsets := commit(t, tk, 1)
	require.Equal(t, int64(2), offsets[0].Offset, "records beyond the bound are left for the next run")
	require.Equal(t, int64(30), offsets[0].Meta.Task, "the committed watermark is that of the last record")
}

func TestPanicsNameOperatorAndRecord(t *testing.T) {
	top := stream.New("app")
	top.Stream(left).Map(func(string) string { panic("no") }).To(out)
	f := newFixture(t, top, 1)
	tk := f.open(0, 0)
	tk.Add("left", []*kgo.Record{rec("left", 4, 10)}, 5)
	_, err := tk.Step(1)
	require.ErrorContains(t, err, `operator map-1: left, partition 0, offset 4: panic: no`)
	require.ErrorContains(t, err, "process_records_test.go", "the stack leads to the function")
}

// Inputs are merged by extracted event time, falling back to the Kafka timestamp if extraction fails.
func TestOrderByEventTime(t *testing.T) {
	timed := func(name string) stream.Topic[string, int64] {
		return stream.NewTopic(name, serde.String, serde.Int64).Timestamps(func(ms int64) time.Time {
			if ms < 0 {
				panic("no time")
			}
			return time.UnixMilli(ms)
		})
	}
	top := stream.New("app")
	skip := stream.OnError(stream.Skip())
	top.Stream(timed("left"), skip).Merge(top.Stream(timed("right"), skip)).Map(func(ms int64) string { return fmt.Sprint(ms) }).To(out)
	f := newFixture(t, top, 1)
	tk := f.open(0, 0)
	records := func(topic string, values ...int64) (list []*kgo.Record) {
		for i, ms := range values {
			value, err := serde.Int64.Append(nil, ms)
			require.NoError(t, err)
			r := rec(topic, int64(i), int64(1000-i))
			r.Value = value
			list = append(list, r)
		}
		return list
	}
	tk.Add("left", records("left", 10, 30, 20), 3)
	tk.Add("right", records("right", 15, 25, -1, 40), 4)
	run(t, tk)
	require.Equal(t, []string{"10", "15", "25", "30", "20", "40"}, f.values("out"))
}
