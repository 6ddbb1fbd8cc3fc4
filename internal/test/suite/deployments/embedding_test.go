package deployments

import (
	"context"
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// requireClass checks that an error has exactly one class, or none for nil.
func requireClass(t *testing.T, err, class error) {
	t.Helper()
	require.Error(t, err)
	for _, c := range []error{stream.ErrRefused, stream.ErrTryAgain} {
		require.Equal(t, c == class, errors.Is(err, c), "%q for: %v", c, err)
	}
}

// beside returns an app with its own state directory.
func (w *world) beside(r release) *stream.App {
	return w.build(r, func(cfg *stream.Config) { cfg.StateDir = w.t.TempDir() })
}

func countedBalances(top *stream.Topology) {
	top.Stream(topic("in")).GroupByKey().Count("balances").Updates().To(topic("out"))
}

//weir:race
func TestProgramPlansAndTakesASavepoint(t *testing.T) {
	simulateForm(t, embedded, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, "ann=100")
		w.settle()
		before := w.inventory()
		for verdict, app := range map[string]*stream.App{"rolling": w.app, "needs-backfill": w.build(balances(1).and(paymentCounts))} {
			plan, err := app.Plan(t.Context())
			require.NoError(t, err)
			require.Equal(t, verdict, plan.Verdict)
		}
		plan, err := w.build(countedBalances).Plan(t.Context())
		requireClass(t, err, stream.ErrRefused)
		require.Equal(t, "refused", plan.Verdict)
		require.Contains(t, plan.Report, "store balances")
		require.Equal(t, before, w.inventory())

		location, err := w.app.Savepoint(t.Context(), w.dest)
		require.NoError(t, err)
		w.send("in", 1, "ann=1")
		w.settle()
		w.stop()
		require.NoError(t, restore.Run(t.Context(), w.job(balances(1)), restore.Options{Savepoint: location, Execute: true, ReplayOutputs: true}))
		w.start(balances(1))
		w.hasRecords("out", "ann=100", "ann=101", "ann=101")
	})
}

func TestErrorsOfRunHaveAClass(t *testing.T) {
	simulateForm(t, embedded, func(t *testing.T, w *world) {
		ctx := t.Context()
		w.start(balances(1))
		w.send("in", 0, "ann=100")
		w.settle()
		requireClass(t, w.beside(countedBalances).Run(ctx), stream.ErrRefused)
		requireClass(t, w.beside(balances(1).and(paymentCounts)).Run(ctx), stream.ErrRefused)
		requireClass(t, w.build(balances(1)).Run(ctx), stream.ErrTryAgain) // the directory is locked
		stopFirst := balances(1).and(func(top *stream.Topology) { top.Table(topic("other")) })
		requireClass(t, w.beside(stopFirst).Run(ctx), stream.ErrTryAgain)

		location, err := w.app.Savepoint(ctx, w.dest)
		require.NoError(t, err)
		w.stop()
		o := restore.Options{Savepoint: location, Execute: true, Hook: crashAt(restore.AfterMark).Hook}
		require.ErrorIs(t, restore.Run(ctx, w.job(balances(1)), o), errCrash)
		requireClass(t, w.build(balances(1)).Run(ctx), stream.ErrTryAgain)
		o.Hook = nil
		require.NoError(t, restore.Run(ctx, w.job(balances(1)), o))

		w.send("in", 1, "ann=not a number")
		requireClass(t, w.build(stopFirst).Run(ctx), nil)

		down := kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		})
		app := w.build(stopFirst, func(cfg *stream.Config) { cfg.Client = []kgo.Opt{down} })
		requireClass(t, app.Run(ctx), stream.ErrTryAgain)
		_, err = app.Plan(ctx)
		requireClass(t, err, stream.ErrTryAgain)
		_, err = app.Savepoint(ctx, w.dest)
		requireClass(t, err, stream.ErrTryAgain)
	})
}

func TestRollbackByAnotherBuildResumesTheService(t *testing.T) {
	for name, replay := range map[string]bool{"present state": false, "replay": true} {
		t.Run(name, func(t *testing.T) {
			simulateForm(t, embedded, func(t *testing.T, w *world) {
				w.start(accounts)
				w.send("in", 0, "ann=100")
				w.settle()
				done, err := w.try(withTotal.backfill("total", 1), deploy.Options{})
				require.NoError(t, err)
				w.send("in", 1, "bob=5")
				w.hasRecords("out", "ann=100")

				rebuilt := w.job(accounts)
				_, topology, _ := strings.Cut(rebuilt.Release, "-")
				rebuilt.Release = "another-" + topology
				_, err = deploy.Run(t.Context(), rebuilt, deploy.Options{Dest: w.dest, Rollback: done.ID, ReplayOutputs: replay})
				require.NoError(t, err)
				w.settle()
				requireClass(t, w.run.TryStop(), stream.ErrTryAgain)
				w.run = nil
				again, err := w.try(accounts, deploy.Options{})
				require.NoError(t, err)
				require.Nil(t, again, "the service need not deploy itself again")
				w.start(accounts)
				w.hasRecords("out", "ann=100", "bob=5")
			})
		})
	}
}

func TestRollbackToAnotherTopologyResumesNothing(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		done, err := w.try(balances(1).and(paymentCounts), deploy.Options{})
		require.NoError(t, err)
		other := balances(1).and(func(top *stream.Topology) { top.Stream(topic("in")).To(topic("new")) })
		_, err = w.try(other, deploy.Options{Rollback: done.ID})
		require.NoError(t, err)
		require.Contains(t, w.log.String(), "Start this binary in its place")
		w.send("in", 0, "ann=100")
		w.hasRecords("out")
		w.start(other)
		w.hasRecords("out", "ann=100")
	})
}

type incompatibleSchema struct{ serde.Serde[int64] }

func (incompatibleSchema) Prepare(context.Context, serde.Use) error {
	return errors.New("incompatible schema")
}

func TestReleaseThatCannotStartStopsNothing(t *testing.T) {
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		_, err := w.try(balances(1).and(func(top *stream.Topology) {
			top.Table(stream.NewTopic[string, int64]("other", serde.String, incompatibleSchema{serde.Int64}))
		}), deploy.Options{})
		require.ErrorContains(t, err, "incompatible schema")
		w.send("in", 0, "ann=100")
		w.hasRecords("out", "ann=100")
	})
}

func TestReleaseWithAMissingTopicStopsNothing(t *testing.T) {
	next := balances(1).and(func(top *stream.Topology) { top.Table(topic("other")).Updates().To(topic("absent")) })
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.settle()
		_, err := w.try(next, deploy.Options{})
		require.ErrorContains(t, err, "topic absent does not exist")
		w.send("in", 0, "ann=100")
		w.hasRecords("out", "ann=100")
		kafkatest.CreateTopic(t, w.addrs, "absent", 1, nil)
		w.deploy(next)
	})
}

func TestShutdownDuringADeploymentResumesTheDeployedRelease(t *testing.T) {
	simulateForm(t, embedded, func(t *testing.T, w *world) {
		w.startHourly()
		stopped := make(chan struct{})
		o := at(deploy.AfterStop, func() error { close(stopped); <-time.After(time.Second); return nil })
		next := w.selfDeploying(counted, o, func(bool) error { return errors.New("the deployment has completed") })
		run := apptest.Start(t, next.Run)
		<-stopped
		require.ErrorContains(t, next.Ready(), "waiting for its deployment")
		run.Stop()
		w.send("in", 120, "ann=4")
		w.hasRecords("out", "0-60=1", "60-120=2")
		w.deploy(counted)
		w.finishCounted()
	})
}
