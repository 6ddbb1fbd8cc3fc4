//weir:integration

package scale

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var workers = flag.Int("workers", 4, "workers of the instance whose cost at 2,000 records per second is compared with the sizing guide")

// checkFormula compares the cost of steady input with the limits in docs/operations/scaling.md.
func (w *world) checkFormula(perSecond int) {
	const (
		seconds                              = 2
		commitsPerWorker                     = 10*seconds + 20 // with those that it has saved up
		repartitions, stores, sinkPartitions = 2, 4, 2
	)
	w.orderFor(time.Second, perSecond)
	c := w.measure("steady input", func() { w.orderFor(seconds*time.Second, perSecond) })
	all, commits := len(w.running)*w.workers, c.requests[kmsg.EndTxn]
	assert.LessOrEqual(w.t, commits, all*commitsPerWorker)
	assert.LessOrEqual(w.t, total(c.requests), commits*(4+6*brokers))
	assert.LessOrEqual(w.t, c.markers, commits*(repartitions*w.partitions+sinkPartitions+stores*w.partitions/all))
}

func TestCostOfWorkersFollowsTheSizingGuide(t *testing.T) {
	simulate(t, setup{shop: shop{ordered: true}, partitions: 32, workers: *workers}, func(w *world) {
		w.start("a")
		w.checkFormula(2000)
		w.verify()
	})
}

func TestThirtyTwoInstances(t *testing.T) {
	simulate(t, setup{shop: shop{ordered: true}, partitions: 32, workers: 1}, func(w *world) {
		var names []string
		for i := range 32 {
			names = append(names, fmt.Sprint("i", i))
		}
		w.measure("first start", func() { w.start(names[1:]...) })
		w.orderInEachPartition()
		w.measure("rebalance", func() { w.start(names[0]) })
		w.checkFormula(steadyRate)
		w.verify()
	})
}
