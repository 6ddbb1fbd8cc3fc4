package deployments

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// ratedTotal emits each key's total of payments, each multiplied by the sum of all rates.
type ratedTotal struct {
	rates *state.Global[string, int64]
	total *state.Value[int64]
}

func (p ratedTotal) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	total, _ := p.total.Get()
	for _, rate := range p.rates.All() {
		total += rate * r.Value
	}
	p.total.Set(total)
	ctx.Emit(total)
	return nil
}

func ratedTotals(top *stream.Topology, payments numbers) numbers {
	rates := top.GlobalTable(topic("other"))
	return payments.Process("totals", func(op *stream.Operator) ratedTotal { return ratedTotal{op.Global(rates), op.Value[int64]("total")} })
}

func TestBackfillOfAGlobalTableReaderNeedsCurrentRows(t *testing.T) {
	deployed := release(func(top *stream.Topology) {
		paymentCounts(top)
		top.Stream(topic("in")).JoinGlobal(top.GlobalTable(topic("other")), func(int64) string { return "ann" }, multiply).To(topic("out"))
	})
	next := deployed.and(func(top *stream.Topology) { ratedTotals(top, top.Stream(topic("in"))).To(topic("new")) })
	simulate(t, func(t *testing.T, w *world) {
		w.payAtTwoRates(deployed) // leaves rates with a sum of 104
		w.refused(next.backfill("totals", 1), deploy.Options{}, `pass stream.CurrentRows("other") to Backfill`)
		w.deploy(next.backfill("totals", 1, stream.CurrentRows("other")))
		w.send("in", 9, "ann=4")
		w.hasRecords("new", "ann=104", "ann=312", "ann=728")
	})
}

func TestGlobalTableReaderSeesAllRowsAfterRescaling(t *testing.T) {
	withTasks := func(n int) release {
		return func(top *stream.Topology) {
			ratedTotals(top, top.Stream(topic("in")).Repartition("spread", stream.Partitions(n))).To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.send("other", 0, "a=1", "b=2", "c=3", "d=4")
		w.start(withTasks(2))
		w.send("in", 0, "ann=1", "bob=2", "cy=3", "dan=4")
		w.hasRows("out", "ann=10", "bob=20", "cy=30", "dan=40")
		w.restoreAndStart(withTasks(5), restore.Options{}, func() {
			w.dir = t.TempDir() // the new tasks must wait until the table is loaded again
			w.send("other", 1, "d", "e=94")
			w.send("in", 1, "ann=1", "bob=1", "cy=1", "dan=1")
		})
		w.hasRows("out", "ann=110", "bob=120", "cy=130", "dan=140")
		details, err := w.admin.ListTopics(t.Context(), app+"-spread-repartition")
		require.NoError(t, err)
		require.Len(t, details[app+"-spread-repartition"].Partitions, 5)
	})
}
