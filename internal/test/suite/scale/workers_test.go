//weir:integration

package scale

import (
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var workers = flag.String("workers", "4", "comma-separated worker counts whose cost is compared with the sizing guide")

const formulaSeconds = 2

// checkFormula returns the cost of steady input, and compares it with the limits in docs/operations/scaling.md.
func (w *world) checkFormula(perSecond int) cost {
	const (
		commitsPerWorker                     = 10*formulaSeconds + 20 // with those that it has saved up
		repartitions, stores, sinkPartitions = 2, 4, 2
	)
	w.orderFor(time.Second, perSecond)
	c := w.measure("steady input", func() { w.orderFor(formulaSeconds*time.Second, perSecond) })
	all, commits := len(w.running)*w.workers, c.requests[kmsg.EndTxn]
	assert.LessOrEqual(w.t, commits, all*commitsPerWorker)
	assert.LessOrEqual(w.t, total(c.requests), commits*(4+6*brokers))
	assert.LessOrEqual(w.t, c.markers, commits*(repartitions*w.partitions+sinkPartitions+stores*w.partitions/all))
	return c
}

func TestCostOfWorkersFollowsTheSizingGuide(t *testing.T) {
	table := "| Workers | Requests per second | Transaction markers per second | Traffic, MB per second |\n|--:|--:|--:|--:|\n"
	for text := range strings.SplitSeq(*workers, ",") {
		count, err := strconv.Atoi(text)
		require.NoError(t, err, "-workers")
		simulate(t, setup{shop: shop{ordered: true}, partitions: 32, workers: count}, func(w *world) {
			w.start("a")
			c := w.checkFormula(2000)
			w.verify()
			table += fmt.Sprintf("| %d | %d | %d | %.1f |\n", count, total(c.requests)/formulaSeconds, c.markers/formulaSeconds,
				float64(total(c.bytes))/1e6/formulaSeconds)
		})
	}
	t.Log("\n" + table)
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
