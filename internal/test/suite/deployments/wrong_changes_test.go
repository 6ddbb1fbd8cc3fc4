package deployments

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/stream"
)

func TestNewSumInATableAggregateNeedsABackfill(t *testing.T) {
	type counted struct{ Rows int64 }
	type totaled struct{ Rows, Sum int64 }
	grouped := func(top *stream.Topology) stream.GroupedTable[string, int64] {
		return top.Table(topic("in")).GroupBy("all", all)
	}
	rows := aggregate.Into(func(s *totaled) *int64 { return &s.Rows }, aggregate.Count[int64]())
	sum := aggregate.Into(func(s *totaled) *int64 { return &s.Sum }, aggregate.Sum(stream.Identity[int64]))
	var next release = func(top *stream.Topology) {
		grouped(top).Summarize("total", aggregate.All(rows, sum)).Updates().Map(func(s totaled) int64 { return s.Sum }).To(topic("out"))
	}
	for name, first := range map[string]release{
		"new field": func(top *stream.Topology) {
			grouped(top).Summarize("total", aggregate.Into(func(c *counted) *int64 { return &c.Rows }, aggregate.Count[int64]())).Queried()
		},
		"unused field": func(top *stream.Topology) { grouped(top).Summarize("total", rows).Queried() },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(first)
				w.send("in", 0, "ann=100", "bob=5")
				w.settle()
				w.deploy(next.following(w.remedy(next, "field Sum is new", "top.Backfill")))
				w.send("in", 1, "ann=30")
				w.hasRows("out", "all=35")
			})
		})
	}
}

func TestChangedAggregateNeedsABackfill(t *testing.T) {
	summarized := func(a aggregate.Aggregate[int64, int64]) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).GroupByKey().Summarize("total", a).Updates().To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(summarized(aggregate.Count[int64]()))
		w.send("in", 0, "ann=100")
		w.settle()
		next := summarized(aggregate.Sum(stream.Identity[int64]))
		w.deploy(next.following(w.remedy(next, "the aggregate is now sum but was count", "top.Backfill")))
		w.send("in", 1, "ann=30")
		w.hasRows("out", "ann=130")
	})
}

func TestRepartitionTopicIsReplacedOnlyWhenDrained(t *testing.T) {
	through := func(name string, bad int64) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).Repartition(name).TryMap(rejecting(bad)).To(topic("out"))
		}
	}
	const cause = "bank-first-repartition has unprocessed records"
	for _, givesUp := range []bool{false, true} {
		t.Run(fmt.Sprint("gives up ", givesUp), func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(through("first", 13))
				w.settle()
				w.send("in", 0, "ann=13")
				require.ErrorContains(t, w.run.Wait(), "rejected")
				w.run = nil
				next, want := through("second", -1), []string{"ann=1"}
				w.startFails(next, cause) // the group still lists the failed member
				w.stopAndLeave()
				if remedy := w.remedy(next, cause, "top.Dropped"); givesUp {
					next = next.following(remedy)
				} else {
					w.start(through("first", -1))
					want = append(want, "ann=13")
				}
				w.deploy(next)
				w.send("in", 1, "ann=1")
				w.hasRecords("out", want...)
			})
		})
	}
}

func TestRollingMeansThatTheOldReleaseCanRestart(t *testing.T) {
	signed := balances(1).and(func(top *stream.Topology) { top.Signature("balances", "sum") })
	for name, c := range map[string]struct {
		old, next release
		rolls     bool
	}{
		"function":            {balances(1), balances(2), true},
		"grace":               {hourly(0, "out"), hourly(time.Minute, "out"), true},
		"added sink":          {hourly(0, "out"), hourly(0, "out", "new"), true},
		"removed filled sink": {hourly(0, "out", "new").backfill("new", 1), hourly(0, "out"), false},
		"added field":         {sumOnly, withBonus, false},
		"dropped field":       {withBonus, release(sumOnly).following(`top.Dropped("accounts", "Bonus")`), false},
		"added variable":      {variables("a"), variables("a", "b"), false},
		"first signature":     {balances(1), signed, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(c.old)
				w.send("in", 0, "ann=1")
				w.settle()
				require.Equal(t, c.rolls, strings.Contains(w.plan(c.next), "Verdict: rolling"))
				w.start(c.next)
				require.Contains(t, w.plan(c.next), "Verdict: rolling")
				if c.rolls {
					w.start(c.old)
				} else {
					w.startFails(c.old, "")
				}
			})
		})
	}
}

func TestDoctorRefusesWhatAStartRefuses(t *testing.T) {
	grouped := func(name string) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).GroupBy(name, all).Reduce("total", add).Updates().To(topic("out"))
		}
	}
	var stateless release = func(top *stream.Topology) { top.Stream(topic("in")).To(topic("new")) }
	for cause, releases := range map[string][2]release{
		"all of its inputs are new":  {grouped("all"), grouped("renamed")},
		"already read from topic in": {stateless, accounts},
	} {
		t.Run(cause, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(releases[0])
				w.send("in", 0, "ann=1")
				w.settle()
				topics, err := changeplan.Connect(t.Context(), w.job(releases[1]))
				require.NoError(t, err)
				defer topics.Client.Close()
				problems, err := topics.Inspect(t.Context())
				require.NoError(t, err)
				require.Contains(t, fmt.Sprint(problems), cause)
				require.Contains(t, w.plan(releases[1]), cause)
				w.startFails(releases[1], cause)
			})
		})
	}
}
