// Package views is a chaos job that repartitions page views by user and aggregates them in a table, windows and
// sessions.
package views

import (
	"time"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// Names of topics and stores.
const (
	appName    = "views"
	partitions = 4

	inputName    = "views-input"
	totalsName   = "views-totals"
	finalsName   = "views-final"
	updatesName  = "views-updates"
	sessionsName = "views-sessions-final"
	lateName     = "views-late"

	totalsStore = "totals"
	viewsStore  = "views"
	visitsStore = "visits"
	byUser      = "by-user"
)

const (
	bound      = 5 * time.Second
	viewWindow = 10 * time.Second
	viewGrace  = 3 * time.Second
	visitGap   = time.Second
)

var (
	views  = window.Tumbling(viewWindow).Grace(viewGrace)
	visits = window.Gap(visitGap)

	windowedUser = serde.Windowed(serde.String)

	input    = stream.NewTopic(inputName, serde.String, serde.MsgPack[Event]())
	totals   = stream.NewTopic(totalsName, serde.String, serde.MsgPack[Total]())
	finals   = stream.NewTopic(finalsName, windowedUser, serde.Int64)
	updates  = stream.NewTopic(updatesName, windowedUser, serde.Int64)
	sessions = stream.NewTopic(sessionsName, windowedUser, serde.Int64)
	late     = stream.NewTopic(lateName, serde.String, serde.MsgPack[Event]())
)

// Job is the views chaos job.
var Job = job.Job{
	Name:     appName,
	Topology: topology,
	Inputs:   []job.Topic{{Name: inputName, Partitions: partitions}},
	Outputs: []job.Topic{
		{Name: totalsName, Partitions: partitions}, {Name: finalsName, Partitions: partitions}, {Name: updatesName, Partitions: partitions},
		{Name: sessionsName, Partitions: partitions}, {Name: lateName, Partitions: partitions},
	},
	Tasks:    2 * partitions,
	Closes:   map[string]func(int64) int64{viewsStore: windowdef.Fixed(views).ClosesAt, visitsStore: windowdef.Session(visits).ClosesAt},
	Records:  1_200_000,
	LiveRows: 500_000,
	Source:   func(seed uint64, records int64) job.Source { return newGenerator(seed, records) },
	Oracle:   func() job.Oracle { return newOracle() },
}

// topology builds the job. Stragglers are excluded from sessions, because whether they join one can depend on
// scheduling.
func topology() *stream.Topology {
	top := stream.New(appName)
	users := top.Stream(input, stream.Watermarks(watermark.Bounded(bound))).SelectKey(Event.ByUser).Repartition(byUser)

	users.GroupByKey().Aggregate(totalsStore, func() Total { return Total{} }, Total.add).Updates().To(totals)

	perWindow := users.GroupByKey().Windowed(views)
	counts := perWindow.Count(viewsStore)
	counts.Final().SelectKeyRecord(stream.WindowKey).To(finals)
	counts.Updates().SelectKeyRecord(stream.WindowKey).To(updates)
	perWindow.Late().To(late)

	users.Filter(func(e Event) bool { return !e.Straggler }).GroupByKey().Sessions(visits).Count(visitsStore).
		Final().SelectKeyRecord(stream.WindowKey).To(sessions)
	return top
}
