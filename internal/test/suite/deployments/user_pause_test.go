package deployments

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

//weir:race
func TestPausedJobIsReadyAndAnswersQueriesAlsoAfterARestart(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		var table stream.Table[string, int64]
		queried := func(top *stream.Topology) {
			table = top.Stream(topic("in")).Repartition("again").GroupByKey().Reduce("balances", add).Queried()
			table.Updates().To(topic("out"))
		}
		hasBalance := func(want int64) {
			t.Helper()
			got, _, err := w.app.Store(table).Get(t.Context(), "ann")
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
		w.start(queried)
		w.send("in", 0, "ann=100")
		w.settle()
		require.NoError(t, w.app.Pause(t.Context()))
		w.send("in", 1, "ann=1")
		<-time.After(inventory.MaxLease + time.Minute)
		require.NoError(t, w.app.Ready())
		hasBalance(100)

		w.start(queried)
		require.NoError(t, w.app.Pause(t.Context()), "a second pause has no effect")
		w.hasRecords("out", "ann=100")
		hasBalance(100)

		require.NoError(t, w.app.Resume(t.Context()))
		for began := time.Now(); time.Since(began) < time.Second; <-time.After(time.Millisecond) { // while the tasks reopen
			_, _, err := w.app.Store(table).Get(t.Context(), "ann")
			require.NoError(t, err)
		}
		w.hasRecords("out", "ann=100", "ann=101")
		hasBalance(101)
		require.Equal(t, 1, w.inventory().Layout, "earlier versions can run it again")
	})
}

func TestPauseOutlastsSavepointsRestoresAndDeployments(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		ctx := t.Context()
		w.start(balances(1))
		w.send("in", 0, "ann=100")
		w.settle()
		require.NoError(t, w.app.Pause(ctx))
		w.send("in", 1, "ann=1")
		location, err := w.app.Savepoint(ctx, w.dest)
		require.NoError(t, err)
		w.hasRecords("out", "ann=100")

		restoreSavepoint := func() {
			w.stop()
			o := restore.Options{Savepoint: location, Execute: true, ReplayOutputs: true, Again: true}
			require.NoError(t, restore.Run(ctx, w.job(balances(1)), o))
			w.start(balances(1))
		}
		restoreSavepoint()
		w.hasRecords("out", "ann=100")
		require.NoError(t, w.app.Resume(ctx))
		w.hasRecords("out", "ann=100", "ann=101")
		restoreSavepoint() // which does not hold the pause
		w.hasRecords("out", "ann=100", "ann=101", "ann=101")

		require.NoError(t, w.app.Pause(ctx))
		w.send("in", 2, "ann=1")
		w.deploy(balances(1).and(func(top *stream.Topology) { top.Table(topic("other")) }))
		w.hasRows("out", "ann=101")
		require.NoError(t, w.app.Resume(ctx))
		w.hasRows("out", "ann=102")
	})
}

func TestPausedJobCannotBeDrained(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		first := hourly(0, "out")
		w.start(first)
		w.send("in", 0, "ann=100")
		w.settle()
		require.NoError(t, w.app.Pause(t.Context()))
		_, err := take.Take(t.Context(), w.job(first), take.Options{Dest: w.dest, Drain: true})
		require.ErrorContains(t, err, "run streamrun resume "+app)
		next := first.backfill("hourly", 1)
		_, err = w.try(next, deploy.Options{})
		require.ErrorContains(t, err, "run streamrun resume "+app)

		require.NoError(t, w.app.Resume(t.Context()))
		w.deploy(next)
	})
}

func TestPauseNamesAnInstanceThatIsStillProcessing(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		release := make(chan struct{})
		blocking := func(top *stream.Topology) {
			top.Stream(topic("in")).Map(func(n int64) int64 { <-release; return n }).To(topic("out"))
		}
		require.ErrorContains(t, w.build(blocking).Pause(t.Context()), "the job has not run")
		w.start(blocking)
		w.send("in", 0, "ann=100")
		w.settle()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		err := w.app.Pause(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "these instances may still be processing: ")

		waiting := make(chan error)
		go func() { waiting <- w.app.Pause(t.Context()) }()
		w.settle()
		require.NoError(t, w.app.Resume(t.Context()))
		require.ErrorContains(t, <-waiting, "someone has resumed it")

		close(release)
		require.NoError(t, w.app.Pause(t.Context()))
		kafkatest.Eventually(t, timeout, w.app.Ready)
		w.hasRecords("out", "ann=100")
	})
}
