package deployments

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

var (
	accounts  release = func(top *stream.Topology) { top.Table(topic("in")).Updates().To(topic("out")) }
	withTotal         = accounts.and(func(top *stream.Topology) {
		top.Table(topic("in")).GroupBy("all", all).Reduce("total", add, subtract).Updates().To(topic("new"))
	})
)

func TestNewAggregateOfATableIncludesItsRows(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(accounts)
		w.send("in", 0, "ann=100", "dan=7")
		w.settle()
		w.send("in", 1, "dan")
		w.settle()
		w.deleteRecords("in")
		w.cluster.Compact()
		w.refused(withTotal, deploy.Options{}, `declare top.Backfill("total", 1) and run "streamrun deploy"`)

		before := w.topics()
		w.deploy(withTotal.backfill("total", 1))
		w.hasRows("new", "all=100")
		w.send("in", 2, "bob=5", "cy=5", "ann=30")
		w.hasRows("new", "all=40")
		w.hasRecords("out", "ann=100", "dan=7", "dan=", "bob=5", "cy=5", "ann=30")

		after := w.topics()
		require.Equal(t, before["bank-in-changelog"], after["bank-in-changelog"], "the table stays in place")
		require.Len(t, after, len(before)+2, "the side run is gone")
		w.start(withTotal)
		w.start(withTotal.backfill("total", 1))
	})
}

func TestReleaseDoesNotStartBeforeItsBackfill(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(accounts)
		w.send("in", 0, "ann=100")
		w.settle()
		w.stop()
		err := w.build(withTotal.backfill("total", 1)).Run(t.Context())
		require.ErrorAs(t, err, new(*inventory.RefusedError))
		require.ErrorContains(t, err, `store total has yet to be filled for revision 1; run "streamrun deploy"`)
		w.deploy(withTotal.backfill("total", 1))
		w.hasRows("new", "all=100")
	})
}

func TestFirstStartNeedsNoBackfill(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.send("in", 0, "ann=100")
		for range 2 {
			w.start(withTotal.backfill("total", 3).backfill("out", 1))
			w.hasRecords("new", "all=100")
		}
	})
}

func TestTableIsReadAgainForANewField(t *testing.T) {
	type before struct{ Cents int64 }
	type after struct{ Cents, Limit int64 }
	var limits release = func(top *stream.Topology) {
		top.Table(stream.NewTopic("in", serde.String, serde.JSON[after]())).Map(func(a after) int64 { return a.Limit }).Updates().To(topic("new"))
	}
	simulate(t, func(t *testing.T, w *world) {
		kafkatest.SetTopicConfigs(t, w.addrs, "in", map[string]string{"cleanup.policy": "compact"})
		w.start(func(top *stream.Topology) { top.Table(stream.NewTopic("in", serde.String, serde.JSON[before]())) })
		w.send("in", 0, `ann={"Cents":1,"Limit":40}`)
		w.send("in", 1, `ann={"Cents":1,"Limit":50}`, `bob={"Cents":2,"Limit":60}`)
		w.settle()
		w.cluster.Compact()
		w.deploy(limits.backfill("in", 1))
		w.hasRows("new", "ann=50", "bob=60")
	})
}

// The row of the deployed table would lack the failure mark, so its next change would retract what was never added.
func TestFailureForARowOfAKeptTableFailsTheBackfill(t *testing.T) {
	var table release = func(top *stream.Topology) { top.Table(topic("in"), stream.OnError(stream.Skip())) }
	shares := table.and(func(top *stream.Topology) {
		top.Table(topic("in")).Map(func(n int64) int64 { return 100 / n }).GroupBy("all", all).Reduce("total", add, subtract).
			Updates().To(topic("new"))
	}).backfill("total", 1)
	simulate(t, func(t *testing.T, w *world) {
		w.start(table)
		w.send("in", 0, "ann=0", "bob=4")
		w.settle()
		_, err := w.try(shares, deploy.Options{})
		require.ErrorContains(t, err, "declare Backfill for the table too")

		w.deleteRecords("new")
		w.deploy(shares.backfill("in", 1))
		w.send("in", 1, "ann=10")
		w.hasRows("new", "all=35")
		for name := range w.topics() {
			require.NotContains(t, name, "-fill-")
		}
	})
}

// The remedy for a changed ranking fills both of its stores.
func TestChangedRankingIsBackfilled(t *testing.T) {
	highest := func(n int, score func(int64) int64) release {
		return accounts.and(func(top *stream.Topology) {
			best := stream.Top(top.Table(topic("in")).GroupBy("all", all), "best", n, score, stream.Identity)
			best.Map(func(rows []int64) int64 { return rows[len(rows)-1] }).Updates().To(topic("new"))
		})
	}
	lastDigit := func(n int64) int64 { return n % 10 }
	simulate(t, func(t *testing.T, w *world) {
		w.start(highest(1, stream.Identity))
		w.send("in", 0, "ann=100", "bob=59", "cy=7", "dan=31")
		w.hasRows("new", "all=100")
		w.refused(highest(2, lastDigit), deploy.Options{}, `declare top.Backfill("best", 1) and run "streamrun deploy"`)
		w.deploy(highest(2, lastDigit).backfill("best", 1))
		w.send("in", 1, "bob")
		w.hasRows("new", "all=31")
	})
}

// The changelog of a table has only the last value of each commit, so a backfill of its changes reads its input again.
func TestBackfillOfChangesHasEveryChange(t *testing.T) {
	withDeltas := accounts.and(func(top *stream.Topology) {
		stream.Changes(top.Table(topic("in"))).Filter(func(c stream.Change[int64]) bool { return c.Old != nil }).
			Map(func(c stream.Change[int64]) int64 { return *c.New - *c.Old }).To(topic("new"))
	})
	simulate(t, func(t *testing.T, w *world) {
		w.send("in", 0, "ann=100", "ann=90", "ann=95")
		w.start(accounts)
		w.settle()
		w.cluster.Compact()
		w.deploy(withDeltas.backfill("new", 1))
		w.send("in", 1, "ann=96")
		w.hasRecords("new", "ann=-10", "ann=5", "ann=1")
	})
}

func TestNewTableOfAnExpiredTopicStartsFromNow(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, "ann=100")
		w.settle()
		w.deleteRecords("in")
		latest := balances(1).and(func(top *stream.Topology) { top.Table(topic("in")).Updates().To(topic("new")) })
		w.remedy(latest.backfill("in", 1), "start empty\n    also resolve this: store in would lack", "use Stream and ToTable")
		require.NotContains(t, w.plan(latest.backfill("in", 1)), "declare top.Backfill")
		w.deploy(balances(1).and(func(top *stream.Topology) { top.Stream(topic("in")).ToTable("latest").Updates().To(topic("new")) }))
		w.send("in", 1, "bob=5")
		w.hasRows("new", "bob=5")
	})
}

func TestPlanNamesTheViewsWhoseFunctionsItTrusts(t *testing.T) {
	simulateForm(t, embedded, func(t *testing.T, w *world) {
		w.start(withTotal)
		plan, err := w.app.Plan(t.Context())
		require.NoError(t, err)
		require.Contains(t, plan.Report, "If one that feeds total has changed, backfill that store")
	})
}
