package deployments

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/stream"
)

// paymentCounts counts the payments of each account in a new store.
var paymentCounts = release(func(top *stream.Topology) {
	top.Stream(topic("in")).GroupByKey().Count("counts").Updates().To(topic("failed"))
}).backfill("counts", 1)

func TestRollbackDoesNotRestartADroppedStoreEmpty(t *testing.T) {
	var replaced release = func(top *stream.Topology) {
		top.Dropped("balances")
		top.Stream(topic("in")).GroupByKey().Reduce("sums", add).Updates().To(topic("out"))
	}
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, "ann=100")
		w.settle()
		id := w.deploy(replaced.backfill("sums", 1))
		if _, err := w.try(balances(1), deploy.Options{Rollback: id}); err != nil {
			require.ErrorContains(t, err, "--replay-outputs")
			w.deployWith(balances(1), deploy.Options{Rollback: id, ReplayOutputs: true})
		}
		w.start(balances(1))
		w.send("in", 1, "ann=1")
		w.hasRows("out", "ann=101")
	})
}

func TestRollbackResumesARemovedSource(t *testing.T) {
	forwarding := balances(1).and(func(top *stream.Topology) { top.Stream(topic("other")).To(topic("new")) })
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.start(forwarding)
		w.send("in", 0, "ann=100")
		w.send("other", 0, "bob=7")
		w.settle()
		id := w.deploy(balances(1).and(paymentCounts))
		w.send("other", 1, "bob=8")
		w.deployWith(forwarding, deploy.Options{Rollback: id})
		w.hasRecords("new", "bob=7", "bob=8")
	})
}

func TestSourceThatWasRolledBackIsNotCountedTwice(t *testing.T) {
	merged := func(sink string) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).Merge(top.Stream(topic("other"))).GroupByKey().Reduce("balances", add).Updates().To(topic(sink))
			top.Stream(topic("other")).GroupByKey().Count("refunds").Updates().To(topic("failed"))
		}
	}
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, "ann=100")
		w.settle()
		id := w.deploy(merged("out"))
		w.send("other", 1, "ann=-10")
		w.hasRows("out", "ann=90")
		w.deployWith(balances(1), deploy.Options{Rollback: id})
		w.deploy(merged("new"))
		w.send("in", 2, "ann=1")
		w.hasRows("new", "ann=91")
	})
}

func sumOnly(top *stream.Topology) {
	type account struct{ Sum int64 }
	top.Stream(topic("in")).GroupByKey().
		Aggregate("accounts", func() account { return account{} }, func(a account, n int64) account { return account{a.Sum + n} }).
		Updates().Map(func(a account) int64 { return a.Sum }).To(topic("out"))
}

// sumAndCount adds a field to sumOnly, and writes that instead.
func sumAndCount(top *stream.Topology) {
	type account struct{ Sum, Count int64 }
	count := func(a account, n int64) account { return account{a.Sum + n, a.Count + 1} }
	top.Stream(topic("in")).GroupByKey().Aggregate("accounts", func() account { return account{} }, count).
		Updates().Map(func(a account) int64 { return a.Count }).To(topic("out"))
	top.Backfill("accounts", 1)
}

func TestFieldThatWasRolledBackIsFilledAgain(t *testing.T) {
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.start(sumOnly)
		w.send("in", 0, "ann=100", "ann=100")
		w.settle()
		w.deployWith(sumOnly, deploy.Options{Rollback: w.deploy(sumAndCount)})
		w.send("in", 1, "ann=100")
		w.hasRows("out", "ann=300")
		w.deploy(paymentCounts.and(sumAndCount))
		w.send("in", 2, "ann=100")
		w.hasRows("out", "ann=4")
	})
}

func TestInterruptedRollbackOfAFieldIsCompleted(t *testing.T) {
	for name, replay := range map[string]bool{"repeated": false, "with replay": true} {
		t.Run(name, func(t *testing.T) {
			simulateBothForms(t, func(t *testing.T, w *world) {
				w.start(sumOnly)
				w.send("in", 0, "ann=100")
				w.settle()
				crash := crashAt(restore.AfterMark)
				crash.Rollback = w.deploy(sumAndCount)
				_, err := w.try(sumOnly, crash)
				require.ErrorIs(t, err, errCrash)
				w.deployWith(sumOnly, deploy.Options{Rollback: crash.Rollback, ReplayOutputs: replay})
				w.send("in", 1, "ann=1")
				w.hasRows("out", "ann=101")
			})
		})
	}
}

func TestReplayAfterAnInterruptedRollbackUndoesTheDeployment(t *testing.T) {
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, "ann=100")
		w.settle()
		crash := crashAt(restore.AfterMark)
		crash.Rollback = w.deploy(balances(10).and(paymentCounts))
		w.send("in", 1, "ann=1")
		w.settle()
		_, err := w.try(balances(1), crash)
		require.ErrorIs(t, err, errCrash)
		w.deployWith(balances(1), deploy.Options{Rollback: crash.Rollback, ReplayOutputs: true})
		w.hasRows("out", "ann=101")
	})
}

// The first rollback keeps the damaged state. The second one must restore the savepoint, or say that it cannot.
func TestReplayAfterACompletedRollbackIsNotIgnored(t *testing.T) {
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, "ann=100")
		w.settle()
		id := w.deploy(balances(10).and(paymentCounts))
		w.send("in", 1, "ann=1")
		w.settle()
		w.deployWith(balances(1), deploy.Options{Rollback: id})
		w.stop()
		w.deployWith(balances(1), deploy.Options{Rollback: id, ReplayOutputs: true})
		w.hasRows("out", "ann=101")
	})
}

// The record in flight feeds only a store that the rollback drops, and the release that could drain it fails for it.
func TestRollbackOfAReleaseThatFailsBehindItsNewRepartition(t *testing.T) {
	failing := balances(1).and(func(top *stream.Topology) {
		top.Stream(topic("in")).Repartition("again").TryMap(rejecting(13)).GroupByKey().Count("counts").Updates().To(topic("failed"))
	})
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, "ann=100")
		w.settle()
		id := w.deploy(failing)
		w.send("in", 1, "ann=13")
		require.ErrorContains(t, w.run.Wait(), "rejected")
		w.run = nil
		<-time.After(time.Minute)
		w.deployWith(balances(1), deploy.Options{Rollback: id})
		w.send("in", 2, "ann=1")
		w.hasRecords("out", "ann=100", "ann=113", "ann=114")
	})
}

func TestRollbackOfAReleaseThatNeverStarted(t *testing.T) {
	for name, next := range map[string]release{
		"stop first": balances(1).and(func(top *stream.Topology) { top.Table(topic("other")) }),
		"backfill":   hourly(0, "new").and(balances(1)).backfill("hourly", 1),
	} {
		for _, replay := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " replay=", replay), func(t *testing.T) {
				simulateBothForms(t, func(t *testing.T, w *world) {
					w.start(balances(1))
					w.send("in", 0, "ann=100")
					w.settle()
					done, err := w.try(next, deploy.Options{})
					require.NoError(t, err)
					w.send("in", 1, "ann=1")
					w.stop()
					w.deployWith(balances(1), deploy.Options{Rollback: done.ID, ReplayOutputs: replay})
					w.hasRecords("out", "ann=100", "ann=101")
				})
			})
		}
	}
}
