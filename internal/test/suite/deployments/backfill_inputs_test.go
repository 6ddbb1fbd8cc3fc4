package deployments

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func TestTopicThatMatchesDuringABackfillCountsOnce(t *testing.T) {
	pattern := stream.NewTopicPattern("pay-.*", serde.String, serde.JSON[int64]())
	sums := func(sinks ...string) release {
		return func(top *stream.Topology) {
			payments := top.StreamPattern(pattern).GroupBy("all", all)
			for _, sink := range sinks {
				payments.Reduce("sum-"+sink, add).Updates().To(topic(sink))
			}
		}
	}
	next := sums("out", "new").backfill("sum-new", 1)
	simulate(t, func(t *testing.T, w *world) {
		kafkatest.CreateTopic(t, w.addrs, "pay-a", partitions, map[string]string{"retention.ms": "-1"})
		w.start(sums("out"))
		w.send("pay-a", 0, "ann=1")
		w.settle()
		_, err := w.try(next, at(deploy.AfterFollow, func() error {
			kafkatest.CreateTopic(t, w.addrs, "pay-b", partitions, map[string]string{"retention.ms": "-1"})
			w.send("pay-b", 1, "ann=10")
			<-time.After(time.Minute)
			w.hasRows("out", "all=11")
			return nil
		}))
		if err != nil {
			w.deleteRecords("new")
			w.deploy(next)
		}
		w.start(next)
		w.send("pay-a", 2, "ann=100")
		w.hasRows("new", "all=111")
		w.hasRows("out", "all=111")
	})
}

func TestSourceWithAStartTimeThatRetentionHasEmptied(t *testing.T) {
	var sums release = func(top *stream.Topology) {
		top.Stream(topic("in"), stream.From(morning)).GroupByKey().Reduce("balances", add).Updates().To(topic("out"))
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(sums)
		w.send("in", 1, "ann=100")
		w.settle()
		w.deleteRecords("in")
		w.refused(sums.backfill("balances", 1), deploy.Options{}, "topic in has deleted old records")
		w.send("in", 2, "ann=1")
		w.hasRows("out", "ann=101")
	})
}

func TestFillingACompactedTableKeepsTheSumOfItsUpdates(t *testing.T) {
	var turnover release = func(top *stream.Topology) {
		top.Table(topic("in")).Updates().GroupByKey().Reduce("turnover", add).Updates().To(topic("out"))
	}
	simulate(t, func(t *testing.T, w *world) {
		kafkatest.SetTopicConfigs(t, w.addrs, "in", map[string]string{"cleanup.policy": "compact"})
		w.start(turnover)
		for minute, record := range []string{"ann=100", "ann=20", "ann=3"} {
			w.send("in", minute, record)
			w.settle()
		}
		w.cluster.Compact()
		w.deploy(turnover.backfill("in", 1))
		w.send("in", 5, "ann=4000")
		w.hasRows("out", "ann=4123")
	})
}

func TestRedrivenRowSurvivesTheCompactionOfItsOriginal(t *testing.T) {
	var total release = func(top *stream.Topology) {
		top.Table(topic("in"), stream.OnError(stream.DeadLetter("failed"))).GroupBy("all", all).Reduce("total", add, subtract).
			Updates().To(topic("out"))
	}
	simulate(t, func(t *testing.T, w *world) {
		kafkatest.SetTopicConfigs(t, w.addrs, "in", map[string]string{"cleanup.policy": "compact"})
		w.start(total)
		w.send("in", 0, "ann=hundred")
		w.settle()
		w.redrive(map[string]string{"hundred": "100"})
		w.send("in", 1, "bob=1", "cy=1", "dan=1", "eve=1")
		w.hasRows("out", "all=104")
		w.cluster.Compact()
		w.deploy(total.backfill("in", 1))
		w.send("in", 2, "bob=2")
		w.hasRows("out", "all=105")
	})
}

func TestRecordThatWasRedrivenTwiceCountsOnce(t *testing.T) {
	limited := func(limit int64) release {
		check := func(n int64) (int64, error) {
			if n > limit {
				return 0, errors.New("over the limit")
			}
			return n, nil
		}
		return func(top *stream.Topology) {
			top.Stream(topic("in"), stream.OnError(stream.DeadLetter("failed"))).TryMap(check).GroupByKey().
				Reduce("balances", add).Updates().To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(limited(100))
		w.send("in", 0, "ann=50000")
		w.settle()
		w.redrive(map[string]string{"50000": "500"})
		w.settle()
		w.start(limited(1000))
		w.redrive(nil)
		w.hasRows("out", "ann=500")
		w.deploy(limited(1000).backfill("balances", 1))
		w.send("in", 1, "ann=1")
		w.hasRows("out", "ann=501")
	})
}

// The deployed release has no windows, so the release that adds one is the first to declare how late records may be.
func TestNewWindowFollowsTheNewWatermarkBound(t *testing.T) {
	var windows release = func(top *stream.Topology) {
		top.Stream(topic("in"), stream.Watermarks(watermark.Bounded(30*time.Minute))).GroupByKey().
			Windowed(window.Tumbling(time.Hour)).Reduce("hourly", add).Final().SelectKeyRecord(bounds).To(topic("new"))
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 10, "ann=1")
		w.send("in", 70, "ann=2")
		w.settle()
		w.deploy(windows.and(balances(1)).backfill("hourly", 1))
		w.send("in", 50, "ann=4")
		w.send("in", 100, "ann=8")
		w.hasRecords("new", "0-60=5")
	})
}

func TestResumedBackfillNoticesDeletedRecords(t *testing.T) {
	checked := func(bad int64) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).TryMap(rejecting(bad)).GroupByKey().Reduce("balances", add).Updates().To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(checked(-1))
		w.send("in", 0, "ann=100")
		w.settle()
		_, err := w.try(checked(100).backfill("balances", 1), deploy.Options{})
		require.ErrorContains(t, err, "rejected")
		w.deleteRecords("in")
		_, err = w.try(checked(-1).backfill("balances", 1), deploy.Options{})
		require.Error(t, err)
		require.ErrorContains(t, err, "deleted")
		require.NotContains(t, err.Error(), "reset the application", "the application has lost nothing")
	})
}

func TestBackfillOfASourceThatEndsInTransactionMarkers(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		producer := kafkatest.NewClient(t, w.addrs, kgo.TransactionalID("payer"), kgo.TransactionTimeout(10*time.Minute))
		begin := func(value string) {
			require.NoError(t, producer.BeginTransaction())
			r := &kgo.Record{Topic: "in", Key: []byte("ann"), Value: []byte(value)}
			r.Partition = flow.Murmur2.Place(r.Key, partitions)
			require.NoError(t, producer.ProduceSync(t.Context(), r).FirstErr())
		}
		w.start(balances(10))
		for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
			begin("1")
			require.NoError(t, producer.EndTransaction(t.Context(), end))
		}
		w.settle()
		w.deploy(balances(5).backfill("balances", 1))
		begin("100")
		w.deploy(balances(1).backfill("balances", 2))
		require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
		w.hasRecords("out", "ann=10", "ann=5", "ann=1", "ann=101")
	})
}

func TestRowDeletedBetweenTwoAttemptsIsRetracted(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(accounts)
		w.send("in", 0, "ann=100", "bob=5")
		w.settle()
		_, err := w.try(withTotal.backfill("total", 1), crashAt(deploy.AfterFollow))
		require.ErrorIs(t, err, errCrash)
		w.send("in", 1, "ann", "cy=1")
		w.settle()
		w.deploy(withTotal.backfill("total", 1))
		w.hasRows("new", "all=6")
	})
}

func TestBackfillWithNothingToReadIsResumed(t *testing.T) {
	for name, history := range map[string][]string{"empty topic": nil, "only earlier records": {"ann=100"}} {
		t.Run(name, func(t *testing.T) {
			next := balances(1).and(func(top *stream.Topology) { top.Stream(topic("in")).To(topic("new")) }).
				backfill("new", 1, stream.Since(morning.Add(time.Hour)))
			simulate(t, func(t *testing.T, w *world) {
				w.start(balances(1))
				w.send("in", 0, history...)
				w.settle()
				_, err := w.try(next, crashAt(deploy.AfterFollow))
				require.ErrorIs(t, err, errCrash)
				w.deploy(next)
				w.send("in", 70, "ann=1")
				w.hasRecords("new", "ann=1")
			})
		})
	}
}
