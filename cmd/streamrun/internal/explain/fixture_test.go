package explain_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const (
	minute   = int64(60_000)
	hour     = 60 * minute
	byRegion = "app-by-region-repartition"
)

func topic(name string) stream.Topic[string, string] {
	return stream.NewTopic(name, serde.String, serde.String)
}

func same(v string) string { return v }

func first(a, _ string) string { return a }

func keyOf(r stream.Record[string, string]) string { return r.Key }

// hourly looks up each transaction in the table shops, and aggregates by region in windows with 10 minutes of grace.
func hourly(strategy watermark.Strategy) *stream.Topology {
	top := stream.New("app")
	regions := top.Stream(topic("tx"), stream.Watermarks(strategy)).JoinTable(top.Table(topic("shops")), first).GroupBy("by-region", same)
	regions.Windowed(window.Tumbling(time.Hour).Grace(10*time.Minute)).Reduce("hourly", first).Final().MapRecord(keyOf).To(topic("out"))
	regions.Sessions(window.Gap(30*time.Minute)).Reduce("visits", first).Final().MapRecord(keyOf).To(topic("out"))
	regions.Reduce("latest", first).Updates().To(topic("out"))
	return top
}

// world is a snapshot of a running job in which every topic has two partitions. All are read to their ends and have no watermark.
type world struct{ explain.Snapshot }

func newWorld(t *testing.T, top *stream.Topology) *world { return newWorldOf(t, top, 2) }

func newWorldOf(t *testing.T, top *stream.Topology, partitions int32) *world {
	t.Helper()
	plan, err := hooks.PlanOf(top, "")
	require.NoError(t, err)
	w := &world{explain.Snapshot{Topology: describe.Of(plan, "exactly_once"), Now: time.UnixMilli(1000 * hour)}}
	member := inspect.Member{Instance: "i1", Worker: "i1.0"}
	for _, sub := range w.Topology.Subs {
		for p := range partitions {
			member.Tasks = append(member.Tasks, assignor.Task{Sub: sub.ID, Partition: p})
			for _, name := range sub.Reads() {
				w.Partitions = append(w.Partitions, explain.Partition{Topic: name, Partition: p, Meta: checkpoint.NoMeta})
			}
		}
	}
	w.Group = inspect.App{State: "Stable", Members: []inspect.Member{member}}
	return w
}

func (w *world) at(topic string, partition int32) *explain.Partition {
	for i, p := range w.Partitions {
		if p.Topic == topic && p.Partition == partition {
			return &w.Partitions[i]
		}
	}
	panic("no partition of " + topic)
}

// advance sets the watermark of an input and of its task, after 100 records.
func (w *world) advance(topic string, partition int32, ms int64) {
	p := w.at(topic, partition)
	p.Meta.Partition, p.Meta.Task, p.Meta.Fired = ms, ms, ms
	p.Position, p.Ends = 100, explain.Ends{High: 100, Stable: 100}
	p.Earlier = p.Ends
}

// flow sets the watermarks of the two partitions of tx, and passes the lower one downstream.
func (w *world) flow(first, second int64) {
	w.advance("tx", 0, first)
	w.advance("tx", 1, second)
	w.advance(byRegion, 0, min(first, second))
	w.advance(byRegion, 1, min(first, second))
}

func (w *world) backlog(topic string, partition int32, n int64) {
	p := w.at(topic, partition)
	p.Ends = explain.Ends{High: p.Position + n, Stable: p.Position + n}
	p.Earlier = p.Ends
}

func (w *world) report(tasks ...activity.Task) {
	w.Activity = &activity.Group{App: "app", Instances: []activity.Instance{{Instance: "i1", Tasks: tasks}}}
}

func (w *world) why(t *testing.T, q explain.Question) explain.Answer {
	t.Helper()
	r, err := explain.Why(&w.Snapshot, q)
	require.NoError(t, err)
	require.Len(t, r.Answers, 1)
	return r.Answers[0]
}
