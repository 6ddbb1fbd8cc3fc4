package deployments

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// elsewhere returns an instance with its own state directory.
func (w *world) elsewhere(r release) *stream.App {
	return w.build(r, func(cfg *stream.Config) { cfg.StateDir = w.t.TempDir() })
}

func TestNewFieldDoesNotStartBesideOldInstances(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(sumOnly)
		w.send("in", 0, "ann=1")
		w.settle()
		before := w.inventory()
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		err := w.elsewhere(withBonus).Run(ctx)
		require.ErrorIs(t, err, stream.ErrTryAgain)
		require.ErrorContains(t, err, "stop them all")
		require.Equal(t, before, w.inventory())

		w.stop() // it stays in the group, as after a crash
		first, second := w.elsewhere(withBonus), w.elsewhere(withBonus)
		apptest.Start(t, first.Run)
		apptest.Start(t, second.Run)
		kafkatest.Eventually(t, timeout, first.Ready)
		kafkatest.Eventually(t, timeout, second.Ready)
	})
}

// The old instance is not in the group when the new one looks, as if it were paused or still starting.
func TestOldInstanceDoesNotRejoinAfterANewField(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(sumOnly)
		w.send("in", 0, "ann=1")
		w.settle()
		groups, err := w.admin.DescribeGroups(t.Context(), app)
		require.NoError(t, err)
		_, err = w.admin.LeaveGroup(t.Context(), kadm.LeaveGroup(app).InstanceIDs(*groups[app].Members[0].InstanceID))
		require.NoError(t, err)
		next := w.elsewhere(withBonus)
		apptest.Start(t, next.Run)
		kafkatest.Eventually(t, timeout, next.Ready)
		w.settle()
		require.Error(t, w.run.Running.Err(), "the old instance still runs")
		require.ErrorContains(t, w.run.Wait(), "stores other data")
	})
}

func TestStartAdvisesADeploymentWhereThatSuffices(t *testing.T) {
	grouped := func(name string, tasks int) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).GroupBy(name, all, stream.Partitions(tasks)).Reduce("total", add).Updates().To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(grouped("all", 2))
		w.send("in", 0, "ann=1")
		w.settle()
		for _, next := range []release{grouped("all", 4), grouped("renamed", 4)} {
			w.stop()
			require.ErrorContains(t, w.build(next).Run(t.Context()), `run "streamrun deploy"`)
			w.deploy(next)
			w.send("in", 1, "ann=1")
			w.settle()
		}
		w.hasRows("out", "all=3")
	})
}
