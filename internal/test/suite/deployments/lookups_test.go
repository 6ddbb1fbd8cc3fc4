package deployments

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

func multiply(a, b int64) int64 { return a * b }

type numbers = stream.Stream[string, int64]

// summing returns a release that writes a stream, and one that also sums it.
func summing(of func(*stream.Topology) numbers) (deployed, next release) {
	return func(top *stream.Topology) { of(top).To(topic("out")) }, func(top *stream.Topology) {
		s := of(top)
		s.To(topic("out"))
		s.GroupByKey().Reduce("sums", add).Updates().To(topic("new"))
	}
}

// lookups multiply the payments by the rates in the topic "other".
var lookups = map[string]func(*stream.Topology) numbers{
	"table": func(top *stream.Topology) numbers {
		return top.Stream(topic("in")).JoinTable(top.Table(topic("other")), multiply)
	},
	"filtered table": func(top *stream.Topology) numbers {
		return top.Stream(topic("in")).JoinTable(top.Table(topic("other")).Filter(func(n int64) bool { return n > 0 }), multiply)
	},
	"repartitioned": func(top *stream.Topology) numbers {
		rates := top.Stream(topic("other")).Repartition("rates").ToTable("other")
		return top.Stream(topic("in")).Repartition("payments").JoinTable(rates, multiply)
	},
}

// payAtTwoRates makes the payments 1 and 2 at the rates 10 and 100, in a topic that is yet to be compacted.
func (w *world) payAtTwoRates(r release) {
	kafkatest.SetTopicConfigs(w.t, w.addrs, "other", map[string]string{"cleanup.policy": "compact"})
	w.send("other", 0, "bob=1", "cy=1", "dan=1", "eve=1") // so that compaction leaves a gap, not a later start
	w.start(r)
	inputs := [][2]string{{"other", "ann=10"}, {"in", "ann=1"}, {"other", "ann=100"}, {"in", "ann=2"}, {"other", "ann=100"}}
	for minute, input := range inputs {
		w.send(input[0], minute, input[1])
		w.settle()
	}
	w.hasRecords("out", "ann=10", "ann=200")
}

func TestCompactedTopicThatIsStillWholeIsReplayed(t *testing.T) {
	deployed, next := summing(lookups["table"])
	simulate(t, func(t *testing.T, w *world) {
		w.payAtTwoRates(deployed)
		w.deploy(next.backfill("sums", 1))
		w.hasRows("new", "ann=210")
	})
}

func TestLookupOfACompactedTableNeedsCurrentRows(t *testing.T) {
	for name, lookup := range lookups {
		for _, filled := range []bool{false, true} {
			deployed, next := summing(lookup)
			if filled {
				next = next.backfill("other", 1)
			}
			t.Run(fmt.Sprint(name, " filled=", filled), func(t *testing.T) {
				simulate(t, func(t *testing.T, w *world) {
					w.payAtTwoRates(deployed)
					w.cluster.Compact()
					w.refused(next.backfill("sums", 1), deploy.Options{}, `pass stream.CurrentRows("other") to Backfill`)
					w.deploy(next.backfill("sums", 1, stream.CurrentRows("other")))
					w.send("in", 9, "ann=4")
					w.hasRows("new", "ann=700")
					w.hasRecords("out", "ann=10", "ann=200", "ann=400")
				})
			})
		}
	}
}

func TestLookupOfAnExpiredTableNeedsCurrentRows(t *testing.T) {
	deployed, next := summing(lookups["table"])
	simulate(t, func(t *testing.T, w *world) {
		w.payAtTwoRates(deployed)
		kafkatest.SetTopicConfigs(t, w.addrs, "other", map[string]string{"cleanup.policy": "delete"})
		w.deleteRecords("other")
		w.refused(next.backfill("sums", 1), deploy.Options{}, `pass stream.CurrentRows("other") to Backfill`)
		w.deploy(next.backfill("sums", 1, stream.CurrentRows("other")))
		w.hasRows("new", "ann=300")
	})
}

func TestCompactionDuringTheBackfillEndsIt(t *testing.T) {
	deployed, next := summing(lookups["table"])
	simulate(t, func(t *testing.T, w *world) {
		w.payAtTwoRates(deployed)
		_, err := w.try(next.backfill("sums", 1), at(deploy.AfterFollow, sync.OnceValue(func() error {
			for minute := range 3 {
				w.send("other", 10+minute, "ann=1000")
			}
			w.settle()
			w.cluster.Compact()
			return nil
		})))
		require.ErrorContains(t, err, `pass stream.CurrentRows("other") to Backfill`)
		w.refused(next.backfill("sums", 1, stream.CurrentRows("other")), deploy.Options{}, "delete its records")
		w.deleteRecords("new")
		w.deploy(next.backfill("sums", 1, stream.CurrentRows("other")))
		w.hasRows("new", "ann=3000")
	})
}

func TestLookupOfAGlobalTableNeedsCurrentRows(t *testing.T) {
	deployed, next := summing(func(top *stream.Topology) numbers {
		paymentCounts(top)
		return top.Stream(topic("in")).JoinGlobal(top.GlobalTable(topic("other")), func(int64) string { return "ann" }, multiply)
	})
	simulate(t, func(t *testing.T, w *world) {
		w.payAtTwoRates(deployed)
		w.refused(next.backfill("sums", 1), deploy.Options{}, `pass stream.CurrentRows("other") to Backfill`)
		w.deploy(next.backfill("sums", 1, stream.CurrentRows("other")))
		w.send("in", 9, "ann=4")
		w.hasRows("new", "ann=700")
	})
}

func TestCallsAreRepeatedOnlyOnRequest(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		var calls atomic.Int64
		deployed, next := summing(func(top *stream.Topology) numbers {
			paymentCounts(top)
			return top.Stream(topic("in")).MapAsync(4, func(_ context.Context, n int64) (int64, error) {
				calls.Add(1)
				<-time.After(time.Second)
				return 10 * n, nil
			})
		})
		w.start(deployed)
		w.send("in", 0, "ann=1", "ann=2")
		w.settle()
		w.refused(next.backfill("sums", 1), deploy.Options{}, "pass stream.RepeatCalls() to Backfill")
		w.deployWith(next.backfill("sums", 1, stream.RepeatCalls()), at(deploy.AfterFollow, func() error {
			w.send("in", 1, "ann=4")
			w.settle()
			return nil
		}))
		w.send("in", 2, "ann=8")
		w.hasRows("new", "ann=150")
		w.hasRecords("out", "ann=10", "ann=20", "ann=40", "ann=80")
		require.EqualValues(t, 4+3, calls.Load())
	})
}

func TestAdviceToBackfillNamesTheOptionsThatItNeeds(t *testing.T) {
	priced := func(top *stream.Topology) numbers {
		return top.Stream(topic("in")).JoinGlobal(top.GlobalTable(topic("other")), all, multiply).
			MapAsync(1, func(_ context.Context, n int64) (int64, error) { return n, nil })
	}
	next := release(func(top *stream.Topology) { priced(top).GroupByKey().Reduce("sums", add).Updates().To(topic("out")) })
	simulate(t, func(t *testing.T, w *world) {
		w.send("other", 0, "all=10")
		w.start(func(top *stream.Topology) { priced(top).GroupByKey().Count("sums").Updates().To(topic("out")) })
		w.send("in", 0, "ann=2")
		w.settle()
		remedy := w.remedy(next, "the operation is now reduce", `top.Backfill("sums", 1)`)
		require.Contains(t, remedy, `stream.CurrentRows("other")`)
		require.Contains(t, remedy, "stream.RepeatCalls()")
		w.deploy(next.backfill("sums", 1, stream.CurrentRows("other"), stream.RepeatCalls()))
		w.send("in", 1, "ann=1")
		w.hasRows("out", "ann=30")
	})
}
