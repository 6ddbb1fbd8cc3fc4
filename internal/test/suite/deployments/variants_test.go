package deployments

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
)

func TestRenameIsPrintedWithTheProblemsOfTheOldRows(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		total := func(name string, field int) release {
			return func(top *stream.Topology) {
				totalTypes[field].aggregate(top.Stream(topic("in")), name).To(topic("out"))
			}
		}
		w.start(total("old", 1))
		w.send("in", 0, "ann=5")
		w.hasRows("out", "ann=5000005")
		require.NotContains(t, w.plan(total("sums", 1)), "also resolve")
		drop := w.remedy(total("sums", 2), "to keep the state\n    if it is now sums, also resolve this: store sums: field Bonus1 was removed",
			`top.Dropped("sums", "Bonus1")`)
		w.deploy(total("sums", 2).following(drop).and(func(top *stream.Topology) { top.Renamed("old", "sums") }))
		w.send("in", 1, "ann=2")
		w.hasRows("out", "ann=2000007")
	})
}

func TestRefusalSaysWhichBackfillATableNeeds(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, "ann=100")
		w.settle()
		calling := balances(1).and(func(top *stream.Topology) {
			branch{store: "sums", factor: 1, calls: true}.build(top, totalBranch, top.Stream(topic("other")), nil).To(topic("new"))
		}).backfill("sums", 1)
		require.NotContains(t, w.plan(calling), "also resolve")
		plan := w.plan(calling.and(func(top *stream.Topology) { top.Table(topic("in")).Queried() }).backfill("in", 1))
		require.Regexp(t, `remove the Backfill call.*\n +if you remove all such calls, also resolve this: store in would lack`, plan)
		require.Contains(t, plan, `declare top.Backfill("in", 1)`)
	})
}
