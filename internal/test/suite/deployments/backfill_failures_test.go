package deployments

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/stream"
)

// balancesWithout sums all payments but those of one amount, which become dead letters.
func balancesWithout(amount int64, repartitions bool) release {
	return func(top *stream.Topology) {
		payments := top.Stream(topic("in"), stream.OnError(stream.DeadLetter("failed")))
		if repartitions {
			payments = payments.Repartition("again")
		}
		payments.TryMap(rejecting(amount)).GroupByKey().Reduce("balances", add).Updates().To(topic("out"))
	}
}

func TestBackfillLosesNoRecordWithoutADeadLetter(t *testing.T) {
	for name, repartitions := range map[string]bool{"source": false, "repartition topic": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(balancesWithout(13, repartitions))
				w.send("in", 0, "ann=10", "ann=13", "bob=500")
				w.hasRows("out", "ann=10", "bob=500")
				w.deploy(balancesWithout(13, repartitions).backfill("balances", 1)) // ann's payment fails again, and has its dead letter

				stricter := balancesWithout(500, repartitions).backfill("balances", 2)
				_, err := w.try(stricter, deploy.Options{})
				require.ErrorContains(t, err, "would lack 1 records that have failed in it")
				require.ErrorContains(t, err, "set drop-state to failed")
				w.hasRows("out", "ann=10", "bob=500")
				w.dropState = []string{"failed"}
				w.deploy(stricter)
				w.hasRows("out", "ann=23")
			})
		})
	}
}
