// Package smoke is a chaos job with closed-form results. Each key, such as "11-160", names the range of its values,
// which determines their minimum, maximum, sum and other aggregates. Event time is independent of the values.
package smoke

import (
	"time"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const partitions = 4

// Input and output topics.
var (
	data      = stream.NewTopic("smoke-data", serde.String, serde.Int64)
	echo      = stream.NewTopic("smoke-echo", serde.String, serde.Int64)
	called    = stream.NewTopic("smoke-called", serde.String, serde.Int64)
	reminders = stream.NewTopic("smoke-reminders", serde.String, serde.MsgPack[Reminder]())
	answers   = stream.NewTopic("smoke-answers", serde.String, serde.MsgPack[Answer]())
	finals    = stream.NewTopic("smoke-finals", serde.Windowed(serde.String), serde.MsgPack[Answer]())
	sizes     = stream.NewTopic("smoke-sizes", serde.Int64, serde.Int64)
)

// An Answer is a named aggregate of a key or window, expressed as the fraction Value / Of.
type Answer struct {
	What      string
	Value, Of int64
}

func answer(what string) func(int64) Answer {
	return func(v int64) Answer { return Answer{what, v, 1} }
}

var (
	day     = window.Tumbling(24 * time.Hour)
	hopping = window.Hopping(2*time.Second, time.Second).Grace(100 * time.Millisecond)
)

// bound exceeds the input's out-of-orderness, and horizon exceeds the distance between duplicates.
const (
	bound   = time.Second
	horizon = time.Minute
)

// Job is the application.
var Job = job.Job{
	Name:     "smoke",
	Topology: topology,
	Inputs:   []job.Topic{{Name: data.Name, Partitions: partitions}},
	Outputs: []job.Topic{
		{Name: echo.Name, Partitions: partitions}, {Name: called.Name, Partitions: partitions},
		{Name: reminders.Name, Partitions: partitions}, {Name: answers.Name, Partitions: partitions},
		{Name: finals.Name, Partitions: partitions}, {Name: sizes.Name, Partitions: partitions},
	},
	Tasks:    2 * partitions,
	Closes:   map[string]func(int64) int64{"daily": windowdef.Fixed(day).ClosesAt, "hopping": windowdef.Fixed(hopping).ClosesAt},
	Bounded:  true,
	Records:  450_000,
	LiveRows: 60_000,
	Source:   func(seed uint64, _ int64) job.Source { return newSource(seed) },
	Oracle:   func() job.Oracle { return newOracle() },

	KillAtWork:  func() { killRequested.Store(true) },
	KillsAtWork: 90, // a third of it in the job's share of a run of all jobs
}

// Slow is Job with a per-record delay that simulates database lookups.
var Slow = slowed(Job)

func slowed(j job.Job) job.Job {
	j.Name, j.Records, j.LiveRows = "slow", 20_000, 3_000
	j.Topology = func() *stream.Topology { return topologyOf("slow", slowIdentity) }
	j.KillAtWork, j.KillsAtWork = nil, 0 // too few calls are in flight to trigger the kill
	return j
}

func topology() *stream.Topology { return topologyOf("smoke", stream.Identity[int64]) }

func topologyOf(name string, first func(int64) int64) *stream.Topology {
	top := stream.New(name)
	numbers := top.Stream(data, stream.Watermarks(watermark.Bounded(bound))).Map(first).Deduplicate("seen", stream.Identity[int64], horizon)
	numbers.To(echo)
	numbers.MapAsync(calls, call).To(called)
	numbers.Process("reminding", newReminding).To(reminders)

	keyed := numbers.GroupByKey()
	least, greatest := keyed.Reduce("least", lesser), keyed.Reduce("greatest", greater)
	sum, count := keyed.Reduce("sum", plus), keyed.Count("count")
	spread := greatest.Join(least, func(most, least int64) int64 { return most - least })
	mean := sum.Join(count, func(sum, n int64) Answer { return Answer{"mean", sum, n} })
	least.Updates().Map(answer("least")).Merge(
		greatest.Updates().Map(answer("greatest")), sum.Updates().Map(answer("sum")), count.Updates().Map(answer("count")),
		spread.Updates().Map(answer("spread")), mean.Updates(),
	).To(answers)

	keysOf := func(step int64) func(int64, int64) int64 { return func(keys, _ int64) int64 { return keys + step } }
	count.GroupBy("by-count", stream.Identity[int64]).
		Aggregate("sizes", func() int64 { return 0 }, keysOf(1), keysOf(-1)).Updates().To(sizes)

	keyed.Windowed(day).Reduce("daily", lesser).Final().Map(answer("least")).
		Merge(keyed.Windowed(hopping).Reduce("hopping", plus).Final().Map(answer("sum"))).
		SelectKeyRecord(stream.WindowKey).To(finals)
	return top
}

func lesser(a, b int64) int64  { return min(a, b) }
func greater(a, b int64) int64 { return max(a, b) }
func plus(a, b int64) int64    { return a + b }
