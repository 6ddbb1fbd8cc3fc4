package deployments

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// paymentsFrom sums the payments of at least some amount.
func paymentsFrom(least int64) release {
	return func(top *stream.Topology) {
		top.Stream(topic("in")).Filter(func(n int64) bool { return n >= least }).GroupByKey().Reduce("balances", add).Updates().To(topic("out"))
	}
}

// accountsFrom has a filter without a store.
func accountsFrom(least int64) release {
	return func(top *stream.Topology) {
		top.Table(topic("in")).Filter(func(n int64) bool { return n >= least }).Updates().To(topic("out"))
	}
}

var onlyLarge = paymentsFrom(10).backfill("balances", 1)

// startPayments leaves a row that onlyLarge changes, one that it deletes, and one that it keeps. It returns the records of the sink.
func (w *world) startPayments() []string {
	w.send("in", 0, "ann=1", "ann=10", "bob=2", "cy=30")
	w.start(paymentsFrom(0))
	written := []string{"ann=11", "bob=2", "cy=30"}
	w.hasRecords("out", written...)
	return written
}

func TestExistingSinkReceivesOnlyTheDifferences(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		written := w.startPayments()
		topics := len(w.topics())
		w.deployWith(onlyLarge, at(deploy.AfterSavepoint, func() error {
			w.send("in", 1, "dan=4", "eve=50")
			w.hasRecords("out", append(written, "dan=4", "eve=50")...) // the side run leaves the sink alone
			return nil
		}))
		w.hasRecords("out", append(written, "dan=4", "eve=50", "ann=10", "bob=", "dan=")...)
		w.send("in", 2, "ann=100", "bob=20")
		w.hasRows("out", "ann=110", "bob=20", "cy=30", "eve=50")
		require.Len(t, w.topics(), topics)
	})
}

func TestInterruptedCorrectionsPrecedeLaterUpdates(t *testing.T) {
	points := []restore.Point{deploy.AfterFollow, deploy.AfterHandover, restore.AfterDelete, restore.DuringRows, restore.AfterRows}
	for _, point := range points {
		t.Run(string(point), func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.startPayments()
				_, err := w.try(onlyLarge, crashAt(point))
				require.ErrorIs(t, err, errCrash)
				w.send("in", 1, "ann=100", "dan=4")
				w.deploy(onlyLarge)
				w.hasRows("out", "ann=110", "cy=30")
			})
		})
	}
}

func TestRowThatRetentionHasRemovedFromTheSinkIsDeleted(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startPayments()
		w.deleteRecords("out")
		w.deploy(onlyLarge)
		w.hasRecords("out", "ann=10", "bob=", "cy=30")
	})
}

func TestChangedFilterOfATableIsCorrected(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		var rows []string
		for n := range 77 {
			rows = append(rows, fmt.Sprintf("k%d=%[1]d", n))
		}
		w.start(accountsFrom(0))
		w.send("in", 0, rows...)
		w.hasRows("out", rows...)
		w.deleteRecords("in")
		next := accountsFrom(38).backfill("out", 1)
		id := w.deploy(next)
		w.hasRows("out", rows[38:]...)

		id = w.deployWith(accountsFrom(0), deploy.Options{Rollback: id})
		w.hasRows("out", rows...)
		w.deployWith(next, deploy.Options{Rollback: id})
		w.hasRows("out", rows[38:]...)

		w.deploy(accountsFrom(2).backfill("out", 2, stream.CorrectSinks()))
		w.hasRows("out", rows[2:]...)
	})
}

func TestCorrectionKeepsTheRowsOfTheTopicsOtherSink(t *testing.T) {
	second := func(top *stream.Topology) { top.Table(topic("other")).Updates().To(topic("out")) }
	simulate(t, func(t *testing.T, w *world) {
		w.start(paymentsFrom(0).and(second))
		w.send("in", 0, "bob=2")
		w.send("other", 0, "zoe=1")
		w.settle()
		w.deploy(onlyLarge.and(second))
		w.hasRecords("out", "bob=2", "bob=", "zoe=1")
	})
}

func TestSinksThatCannotBeCorrectedAreRefused(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		quoted := func(sink string) release {
			return func(top *stream.Topology) {
				top.Table(topic("other")).Updates().To(stream.NewTopic(sink, serde.JSON[string](), serde.JSON[int64]()))
			}
		}
		deployed := hourly(0, "out").and(quoted("failed"))
		w.start(deployed)
		w.send("other", 0, "ann=1")
		w.settle()
		w.deleteRecords("failed")
		w.refused(deployed.backfill("hourly", 1, stream.CorrectSinks()), deploy.Options{}, "write the past to a new sink")
		w.refused(deployed.backfill("failed", 1, stream.CorrectSinks()), deploy.Options{}, "write to a new topic")
		w.deploy(hourly(0, "out").and(quoted("new")).backfill("new", 1, stream.CorrectSinks()))
		w.hasRows("new", `"ann"=1`)
	})
}

func TestCorrectionLeavesFilteredUpdatesAlone(t *testing.T) {
	alerts := release(func(top *stream.Topology) {
		updates := top.Stream(topic("in")).GroupByKey().Reduce("balances", add).Updates()
		updates.To(topic("out"))
		updates.Filter(func(n int64) bool { return n < 0 }).To(topic("new"))
	})
	simulate(t, func(_ *testing.T, w *world) {
		w.start(alerts)
		w.send("in", 0, "ann=-5")
		w.settle()
		w.send("in", 1, "ann=10")
		w.settle()
		w.deploy(alerts.backfill("balances", 1, stream.CorrectSinks()))
		w.hasRecords("new", "ann=-5")
	})
}

func TestCorrectionKeepsARowAboveTheDefaultSizeLimit(t *testing.T) {
	padded := release(func(top *stream.Topology) {
		top.Table(topic("in"), stream.OnError(stream.DeadLetter("failed"))).Updates().
			Map(func(n int64) string { return strings.Repeat("x", int(n)) }).To(stream.NewTopic("out", serde.String, serde.String))
	})
	simulate(t, func(t *testing.T, w *world) {
		raised := map[string]string{"max.message.bytes": "3000000"}
		kafkatest.SetTopicConfigs(t, w.addrs, "out", raised)
		w.start(padded)
		w.send("in", 0, "ann=2000000")
		w.settle()
		w.deploy(padded.backfill("out", 1, stream.CorrectSinks()))
		require.Len(t, w.read("out"), 1)

		next := padded.backfill("out", 2, stream.CorrectSinks())
		job := w.job(next)
		job.InternalTopicConfig = map[string]string{"max.message.bytes": "1000000"}
		_, err := deploy.Run(t.Context(), job, deploy.Options{Dest: w.dest})
		require.ErrorContains(t, err, "raise its max.message.bytes to 3000000")
		kafkatest.SetTopicConfigs(t, w.addrs, w.inventory().SideRun.App+"-staged.0-changelog", raised)
		w.deploy(next)
		require.Len(t, w.read("out"), 1)
	})
}

func TestTombstoneOfAnOldKeyEncodingPrecedesTheRow(t *testing.T) {
	writing := func(keys serde.Serde[string]) release {
		return func(top *stream.Topology) {
			top.Table(topic("in")).Updates().To(stream.NewTopic("single", keys, serde.JSON[int64]()))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		kafkatest.CreateTopic(t, w.addrs, "single", 1, map[string]string{"retention.ms": "-1"})
		w.start(writing(serde.String))
		w.send("in", 0, "ann=1")
		w.settle()
		w.deploy(writing(serde.JSON[string]()).backfill("single", 1, stream.CorrectSinks()))
		w.hasRecords("single", "ann=1", "ann=", `"ann"=1`)
		require.Nil(t, w.read("single")[1].Value)
	})
}

func TestCorrectionDoesNotDeleteTheKeysOfOtherOperators(t *testing.T) {
	for name, writer := range map[string]release{
		"route": func(top *stream.Topology) {
			top.Stream(topic("other")).Route(func(numberRecord) stream.Topic[string, int64] { return topic("out") })
		},
		"dead letters": func(top *stream.Topology) {
			top.Stream(topic("other"), stream.OnError(stream.DeadLetter("out"))).To(topic("new"))
		},
		"stream": func(top *stream.Topology) { top.Stream(topic("other")).To(topic("out")) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(paymentsFrom(0).and(writer))
				w.settle()
				w.refused(onlyLarge.and(writer), deploy.Options{}, "write the past to a new sink")
				w.refused(paymentsFrom(10).backfill("balances", 1, stream.CorrectSinks()).and(writer), deploy.Options{}, "write the past to a new sink")
			})
		})
	}
}
