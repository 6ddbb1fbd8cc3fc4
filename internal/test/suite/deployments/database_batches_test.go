package deployments

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestDeploymentAndBackfillDoNotWaitForBatches(t *testing.T) {
	simulateBothForms(t, func(t *testing.T, w *world) {
		sums, payments := streamtest.NewDatabase[string, int64](), streamtest.NewDatabase[string, int64]()
		hourly := stream.Batches(100_000, time.Hour)
		first := release(func(top *stream.Topology) {
			top.Stream(topic("in")).GroupByKey().Reduce("balances", add).Updates().Into("sums", sums, hourly)
		})
		w.start(first)
		w.settle()
		w.send("in", 0, "ann=1", "bob=2")
		w.settle()
		require.Empty(t, sums.Records())
		began := time.Now()
		w.deploy(first.and(func(top *stream.Topology) { top.Stream(topic("in")).Into("payments", payments, hourly) }).backfill("payments", 1))
		w.settle()
		require.Less(t, time.Since(began), time.Minute)
		require.Len(t, sums.Records(), 2)
		require.Len(t, payments.Records(), 2)
	})
}
