package deployments

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/stream"
)

func TestSuccessfulDeploymentLogsNoTrouble(t *testing.T) {
	grouped := func(name string) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).GroupBy(name, all).Reduce("total", add).Updates().To(topic("out"))
		}
	}
	simulateBothForms(t, func(t *testing.T, w *world) {
		w.start(grouped("all"))
		for i, next := range []release{grouped("renamed"), grouped("renamed").backfill("total", 1)} {
			w.send("in", i, "ann=1")
			w.settle()
			w.deploy(next)
		}
		w.send("in", 2, "ann=1")
		w.hasRows("out", "all=3")
		require.Empty(t, apptest.Warnings(w.log.String()))
		require.Empty(t, w.log.Lines("cannot"))
	})
}
