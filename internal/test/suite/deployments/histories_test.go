package deployments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// balances sums the payments of each account, multiplied by factor.
func balances(factor int64) release {
	return func(top *stream.Topology) {
		top.Stream(topic("in")).Map(func(n int64) int64 { return factor * n }).GroupByKey().Reduce("balances", add).Updates().To(topic("out"))
	}
}

// hourly sums the payments of each hour behind a repartition, and writes them to each of the sinks.
func hourly(grace time.Duration, sinks ...string) release {
	return func(top *stream.Topology) {
		sums := top.Stream(topic("in"), stream.Watermarks(watermark.Bounded(0).Idle(time.Second))).GroupBy("all", all).
			Windowed(window.Tumbling(time.Hour).Grace(grace)).Reduce("hourly", add).Final().SelectKeyRecord(bounds)
		for _, sink := range sinks {
			sums.To(topic(sink))
		}
	}
}

// bounds names the window of a result by its minutes.
func bounds(r stream.Record[string, int64]) string {
	return fmt.Sprintf("%.0f-%.0f", r.Window.Start().Sub(morning).Minutes(), r.Window.End().Sub(morning).Minutes())
}

func TestEachRevisionCorrectsAStoreOnce(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(balances(100))
		w.send("in", 0, "ann=1", "bob=2")
		w.settle()
		w.deploy(balances(10).backfill("balances", 1))
		require.Contains(t, w.log.String(), "these existing sinks are corrected: out")
		w.send("in", 1, "ann=3")
		w.settle()
		w.deploy(balances(1).backfill("balances", 2))
		w.send("in", 2, "ann=5")
		w.hasRecords("out", "ann=100", "bob=200", "ann=10", "bob=20", "ann=40", "ann=4", "bob=2", "ann=9")

		again, err := w.try(balances(1).backfill("balances", 2), deploy.Options{})
		require.NoError(t, err)
		require.Nil(t, again)
	})
}

// One partition never has a record, so only the deployed release can tell the side run that windows have closed.
func TestNewSinkOfAKeptWindowWithAnIdlePartition(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(hourly(0, "out"))
		for hour := range 3 {
			w.send("in", 60*hour, fmt.Sprint("ann=", hour+1))
		}
		w.settle()
		w.refused(hourly(0, "out").backfill("out", 1), deploy.Options{}, "the deployed release already writes sink out")
		w.refused(hourly(time.Minute, "out", "new").backfill("new", 1), deploy.Options{}, "deploy that change in a release of its own first")
		w.send("new", 0, "stray=1")
		w.refused(hourly(0, "out", "new").backfill("new", 1), deploy.Options{}, "its topic already has records")
		w.deleteRecords("new")

		w.deploy(hourly(time.Minute, "out"))
		w.send("in", 130, "ann=10")
		w.settle()
		w.deploy(hourly(time.Minute, "out", "new").backfill("new", 1))
		w.hasRecords("new", "0-60=1", "60-120=2")
		w.send("in", 200, "ann=1")
		for _, sink := range []string{"out", "new"} {
			w.hasRecords(sink, "0-60=1", "60-120=2", "120-180=13")
		}
	})
}

// The changelog has no tombstone for a closed window, and may lack its last records.
func TestClosedWindowStaysClosedIfItsRepartitionIsReplaced(t *testing.T) {
	via := func(name string, tasks int, filled ...string) release {
		return func(top *stream.Topology) {
			s := top.Stream(topic("in"), stream.Watermarks(watermark.Bounded(0).Idle(time.Second)))
			if name != "" {
				s = s.Repartition(name, stream.Partitions(tasks))
			}
			s.GroupByKey().Windowed(window.Tumbling(time.Hour)).Reduce("hourly", add).Final().SelectKeyRecord(bounds).To(topic("out"))
			for _, store := range filled {
				s.GroupByKey().Reduce(store, add).Updates().To(topic("new"))
				top.Backfill(store, 1)
			}
		}
	}
	for name, c := range map[string]struct{ first, refused, next release }{
		"replaced":               {first: via("first", 2), next: via("second", 2)},
		"removed":                {first: via("first", 2), next: via("", 2)},
		"removed and rescaled":   {first: via("first", 1), next: via("", 2)},
		"replaced in a backfill": {first: via("first", 2), next: via("second", 2, "sums")},
		"added in a backfill":    {first: via("", 2), next: via("second", 2, "sums")},
		"rescaled in a backfill": {first: via("first", 2), refused: via("second", 4, "sums"), next: via("second", 4)},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(c.first)
				w.send("in", 0, "ann=1")
				w.settle()
				w.send("in", 60, "ann=2")
				w.hasRecords("out", "0-60=1")
				if c.refused != nil {
					w.refused(c.refused, deploy.Options{}, "hourly also changes its partition count")
				}
				w.deploy(c.next)
				if c.refused != nil {
					w.deploy(c.refused)
				}
				w.send("in", 120, "ann=4")
				w.hasRecords("out", "0-60=1", "60-120=2")
			})
		})
	}
}

func TestSinceLeavesOutWindowsThatBeginEarlier(t *testing.T) {
	type grouped = stream.Grouped[string, int64]
	type sums = stream.WindowedTable[string, int64]
	for name, c := range map[string]struct {
		sum  func(grouped) sums
		want []string
	}{
		"hopping": {
			func(g grouped) sums { return g.Windowed(window.Hopping(time.Hour, 30*time.Minute)).Reduce("sums", add) },
			[]string{"30-90=12", "60-120=8"},
		},
		"cumulative": {
			func(g grouped) sums {
				return g.Cumulative(window.Cumulative(30*time.Minute, window.Tumbling(time.Hour))).Reduce("sums", add)
			},
			[]string{"60-90=8", "60-120=8"},
		},
		"sliding": {
			func(g grouped) sums { return g.Sliding(window.Sliding(40*time.Minute)).Reduce("sums", add) },
			[]string{"30-70=12", "40-80=8"},
		},
	} {
		windows := balances(1).and(func(top *stream.Topology) {
			c.sum(top.Stream(topic("in"), noDisorder).GroupByKey()).Final().SelectKeyRecord(bounds).To(topic("new"))
		})
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(balances(1))
				w.send("in", 5, "ann=1")
				w.settle()
				w.deleteRecords("in")
				w.send("in", 10, "ann=2")
				w.send("in", 40, "ann=4")
				w.settle()
				w.refused(windows.backfill("sums", 1), deploy.Options{}, "pass stream.Since to Backfill")
				w.refused(windows.backfill("sums", 1, stream.Since(morning)), deploy.Options{}, "at offset 1")
				w.deploy(windows.backfill("sums", 1, stream.Since(morning.Add(20*time.Minute))))
				w.send("in", 70, "ann=8")
				w.send("in", 500, "ann=16")
				w.hasRecords("new", c.want...)
			})
		})
	}
}

func TestStreamOfACompactedTopicIsRefusedOnceItHasLostRecords(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		kafkatest.SetTopicConfigs(t, w.addrs, "in", map[string]string{"cleanup.policy": "compact"})
		w.start(balances(100))
		for minute := range 3 {
			w.send("in", minute, "ann=1")
		}
		w.settle()
		w.deploy(balances(10).backfill("balances", 1))
		w.cluster.Compact()
		w.refused(balances(1).backfill("balances", 2), deploy.Options{}, "topic in is compacted and has lost offset 0")
	})
}

func TestNewDatabaseSinkReceivesThePastOnce(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		db := streamtest.NewDatabase[string, int64]()
		w.start(balances(1))
		w.send("in", 0, "ann=1", "bob=2")
		w.settle()
		w.deploy(balances(1).and(func(top *stream.Topology) { top.Stream(topic("in")).Into("payments", db) }).backfill("payments", 1))
		w.send("in", 1, "ann=4")
		w.settle()
		var got []int64
		for _, r := range db.Records() {
			got = append(got, r.Value)
		}
		require.ElementsMatch(t, []int64{1, 2, 4}, got)
	})
}

// redrive writes the open dead letters without a doubt back to their topics, with the values that repairs has for them.
func (w *world) redrive(repairs map[string]string) {
	letters, err := dlq.Open(w.t.Context(), kafkatest.NewClient(w.t, w.addrs), "failed")
	require.NoError(w.t, err)
	require.NoError(w.t, letters.Each(w.t.Context(), func(l *dlq.Letter) error {
		r, err := letters.Redrive(l)
		if err == nil && l.Doubt() == "" {
			r.Value = []byte(cmp.Or(repairs[string(r.Value)], string(r.Value)))
			kafkatest.Produce(w.t, w.addrs, r)
		}
		return err
	}))
}

func rejecting(bad int64) func(int64) (int64, error) {
	return func(n int64) (int64, error) {
		if n == bad {
			return 0, errors.New("rejected")
		}
		return n, nil
	}
}

func TestRedrivenRecordReachesOnlyTheCogroupInputThatFailed(t *testing.T) {
	withFee := func(addFee func(sum, n int64) int64) release {
		return func(top *stream.Topology) {
			payments := top.Stream(topic("in"), stream.OnError(stream.DeadLetter("failed")))
			fees := payments.Map(func(n int64) int64 { return n / 100 })
			payments.GroupByKey().Cogroup(add).With(fees.GroupByKey(), addFee).
				Aggregate("charged", func() int64 { return 0 }).Updates().To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(withFee(func(int64, int64) int64 { panic("no fee schedule") }))
		w.send("in", 0, "ann=100")
		w.hasRows("out", "ann=100")
		w.start(withFee(add))
		w.redrive(nil)
		w.hasRows("out", "ann=101")
	})
}

// The source holds each redriven record twice: once as it failed, and once as it was redriven.
func TestRedrivenRecordsCountOnce(t *testing.T) {
	checked := func(bad int64) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in"), stream.OnError(stream.DeadLetter("failed"))).TryMap(rejecting(bad)).GroupByKey().
				Reduce("balances", add).Updates().To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(checked(20))
		w.send("in", 0, "ann=1", "ann=20", "ann=three hundred")
		w.hasRows("out", "ann=1")
		w.start(checked(-1))
		_, err := w.try(checked(-1).backfill("balances", 1), crashAt(deploy.AfterFollow)) // the next side run must know what has failed
		require.ErrorIs(t, err, errCrash)
		w.redrive(map[string]string{"three hundred": "300"})
		w.hasRows("out", "ann=321")

		w.deploy(checked(-1).backfill("balances", 1))
		w.send("in", 1, "ann=4000")
		w.hasRows("out", "ann=4321")
		require.Len(t, w.read("failed"), 2, "dead letters were repeated")
	})
}

func TestDeadLetterOfANewOperatorIsRedrivenToTheApplication(t *testing.T) {
	checked := func(bad int64) release {
		return balances(1).and(func(top *stream.Topology) {
			top.Stream(topic("in")).Repartition("again").OnError(stream.DeadLetter("failed")).TryMap(rejecting(bad)).To(topic("new"))
		}).backfill("new", 1)
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, "ann=1", "ann=20")
		w.settle()
		w.deploy(checked(20))
		w.hasRecords("new", "ann=1")
		w.start(checked(-1))
		w.redrive(nil)
		w.hasRecords("new", "ann=1", "ann=20")
		w.hasRows("out", "ann=21")
	})
}

func TestProgressOfABackfillIsPublished(t *testing.T) {
	slow := balances(1).and(func(top *stream.Topology) {
		top.Stream(topic("in")).Map(func(n int64) int64 { <-time.After(100 * time.Millisecond); return n }).To(topic("new"))
	}).backfill("new", 1)
	simulate(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, slices.Repeat([]string{"ann=1"}, 200)...)
		w.settle()
		last := func() *inspect.Deployment {
			d, err := inspect.LastDeployment(t.Context(), kafkatest.NewClient(t, w.addrs), app)
			require.NoError(t, err)
			return d
		}
		require.Nil(t, last())
		process := apptest.Start(t, func(context.Context) error { _, err := w.try(slow, deploy.Options{}); return err })
		<-time.After(12 * time.Second)
		var read, percent, left int
		_, err := fmt.Sscanf(last().Status, "backfill: read %d of 200 offsets (%d%%) at 10/s; about %ds left", &read, &percent, &left)
		require.NoError(t, err, last().Status)
		require.InDelta(t, (200-read)/10, left, 1)
		require.NoError(t, process.Wait())
		done := last()
		require.Contains(t, done.Outage, "has not started")
		done.Outage, done.Remedy = "", ""
		require.Equal(t, &inspect.Deployment{ID: w.inventory().Deployed.ID, Complete: true, Status: "complete"}, done)
	})
}
