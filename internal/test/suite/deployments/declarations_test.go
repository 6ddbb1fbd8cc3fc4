package deployments

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/stream"
)

func TestBackfillsWithDifferentStartsAreDeployedInTurn(t *testing.T) {
	march := morning
	var examples release = func(top *stream.Topology) {
		hourly(0, "other")(top)
		accounts, totals := top.Table(topic("out")), topic("new")
		accounts.GroupBy("bank", all).Reduce("total", add, subtract).Updates().To(totals)
		top.Backfill("total", 1)
		top.Backfill("hourly", 1, stream.Since(march))
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(hourly(0, "other"))
		w.refused(examples, deploy.Options{}, "have different Since times; deploy them one after the other")
		w.deploy(hourly(0, "other").backfill("hourly", 1, stream.Since(march)))
		w.send("out", 0, "ann=100", "bob=5")
		w.deploy(examples)
		w.hasRows("new", "all=105")
	})
}

func TestBuildRejectsInvalidDeclarations(t *testing.T) {
	for text, r := range map[string]release{
		"the revision must be at least 1":                                withTotal.backfill("total", 0),
		"an earlier call has this name":                                  withTotal.backfill("total", 1).backfill("total", 2),
		"has no state store, sink topic or database sink with this name": withTotal.backfill("all", 1),
	} {
		top := stream.New(app)
		r(top)
		_, err := hooks.PlanOf(top, "")
		require.ErrorContains(t, err, text)
	}
}
