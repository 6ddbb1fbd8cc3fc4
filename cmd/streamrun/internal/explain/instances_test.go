package explain_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/watermark"
)

// topOf makes the instances the members of the group, and summarizes their reports.
func (w *world) topOf(baselines *explain.Baselines, instances ...activity.Instance) *explain.Summary {
	s := w.Snapshot
	s.Activity, s.Group.Members = &activity.Group{Instances: instances}, nil
	for _, i := range instances {
		s.Group.Members = append(s.Group.Members, inspect.Member{Instance: i.Instance})
	}
	s.Baseline = baselines.Next(&s)
	return explain.Top(&s)
}

func TestOutputRateAcrossChangesOfTheGroup(t *testing.T) {
	type group = []activity.Instance
	wrote := func(instance, run string, uptime float64, records int64) activity.Instance {
		status := activity.Status{StartedAt: run, Uptime: uptime, Output: map[string]int64{"out": records}}
		return activity.Instance{Instance: instance, Status: &status}
	}
	w, baselines := newWorld(t, hourly(watermark.Bounded(0))), &explain.Baselines{}
	for _, step := range []struct {
		name  string
		group group
		want  *float64
	}{
		{"first reading", group{wrote("a", "1", 10, 5000)}, nil},
		{"second reading", group{wrote("a", "1", 20, 6000)}, new(100.0)},
		{"b joins", group{wrote("a", "1", 30, 7000), wrote("b", "1", 1, 0)}, nil},
		{"a task moves to b", group{wrote("a", "1", 40, 7700), wrote("b", "1", 11, 300)}, new(100.0)},
		{"b restarts and passes its old counters", group{wrote("a", "1", 50, 8200), wrote("b", "2", 12, 400)}, nil},
		{"after the restart", group{wrote("a", "1", 60, 8700), wrote("b", "2", 22, 900)}, new(100.0)},
		{"b is unreachable", group{wrote("a", "1", 70, 9200), {Instance: "b", Error: "timeout"}}, nil},
		{"b is still unreachable", group{wrote("a", "1", 80, 9700), {Instance: "b", Error: "timeout"}}, nil},
		{"b responds again", group{wrote("a", "1", 90, 10200), wrote("b", "2", 52, 2400)}, nil},
		{"b leaves", group{wrote("a", "1", 100, 10800)}, nil},
		{"a has all tasks", group{wrote("a", "1", 110, 11800)}, new(100.0)},
		{"no output for 10s", group{wrote("a", "1", 120, 11800)}, new(50.0)},
		{"no output for 20s", group{wrote("a", "1", 130, 11800)}, new(0.0)},
		{"b joins, but is unreachable", group{wrote("a", "1", 140, 11800), {Instance: "b"}}, nil},
		{"b leaves again", group{wrote("a", "1", 150, 12000)}, nil},
		{"all stop", nil, nil},
	} {
		w.Now = w.Now.Add(10 * time.Second)
		s := w.topOf(baselines, step.group...)
		require.Equal(t, step.want, s.OutputRate, step.name)
		require.Equal(t, []explain.OutputSummary{{Topic: "out", Rate: step.want}}, s.Outputs, step.name)
	}
}

func TestOutputRatesIncludeRoutedAndUnwrittenTopics(t *testing.T) {
	w, baselines := newWorld(t, hourly(watermark.Bounded(0))), &explain.Baselines{}
	w.topOf(baselines, activity.Instance{Status: &activity.Status{Uptime: 1}})
	s := w.topOf(baselines, activity.Instance{Status: &activity.Status{Uptime: 3, Output: map[string]int64{"eu": 10}}})
	require.Equal(t, []explain.OutputSummary{{Topic: "eu", Routed: true, Rate: new(5.0)}, {Topic: "out", Rate: new(0.0)}}, s.Outputs)
}

func TestErrorAndRestartTotalsNeedEveryInstance(t *testing.T) {
	older, newer := activity.LoggedError{At: activity.Time(1)}, activity.LoggedError{At: activity.Time(2)}
	a := activity.Instance{Instance: "a", Status: &activity.Status{
		Restarts: &activity.Restarts{Count: 2}, Aborts: 5, WorkerRestarts: 6, Uptime: 7, Errors: []activity.LoggedError{older},
		Failed: []activity.FailedRecords{{Operator: "tx", Reason: "future", Count: 4}, {Operator: "tx", Reason: "undecodable", Count: 3}},
	}}
	b := activity.Instance{Instance: "b", Status: &activity.Status{
		Restarts: &activity.Restarts{Count: 1}, Errors: []activity.LoggedError{newer},
		Failed: []activity.FailedRecords{{Operator: "tx", Reason: "undecodable", Count: 2}},
	}}
	w := newWorld(t, hourly(watermark.Bounded(0)))
	s := w.topOf(&explain.Baselines{}, a, b)
	require.EqualValues(t, 3, *s.Restarts)
	require.EqualValues(t, 9, *s.FailedTotal)
	require.Equal(t, []activity.FailedRecords{
		{Operator: "tx", Reason: "undecodable", Count: 5}, {Operator: "tx", Reason: "future", Count: 4},
	}, s.Failed)
	require.Equal(t, []explain.LoggedError{{Instance: "b", LoggedError: newer}, {Instance: "a", LoggedError: older}}, s.Errors)

	s = w.topOf(&explain.Baselines{}, a, activity.Instance{Instance: "old"})
	require.Nil(t, s.Restarts)
	require.Nil(t, s.FailedTotal)
	require.Equal(t, []explain.InstanceSummary{{
		Instance: "a", Uptime: new(7.0), Restarts: a.Status.Restarts, WorkerRestarts: new(int64(6)), Aborts: new(int64(5)), Failed: new(int64(7)),
	}, {Instance: "old"}}, s.Statuses)

	w.Activity = &activity.Group{Instances: []activity.Instance{a}, Incomplete: "the group is rebalancing"}
	require.Nil(t, explain.Top(&w.Snapshot).FailedTotal, "only the brokers know instance i1")
}
