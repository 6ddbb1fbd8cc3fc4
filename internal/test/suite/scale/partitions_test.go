//weir:integration

package scale

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

var partitions = flag.Int("partitions", 120, "partition count that is compared with a tenth of it")

const (
	steadyRate    = 100 // orders per second, which is 13 kB/s
	steadySeconds = 5
	steadyTime    = steadySeconds * time.Second
	idleSeconds   = 15
)

func TestMain(m *testing.M) {
	tier.CollectRarely()
	tier.IntegrationPackage()
	m.Run()
}

// lifecycle returns the cost of each phase in the life of a job.
func lifecycle(t *testing.T, s setup) map[string]cost {
	costs := map[string]cost{}
	simulate(t, s, func(w *world) {
		phase := func(name string, f func()) { costs[name] = w.measure(name, f) }
		start := func() {
			w.start("a")
			w.pass(time.Second) // tasks send and read their first reports after they are ready
		}
		phase("first start", start)
		w.orderInEachPartition()
		phase("steady input", func() { w.orderFor(steadyTime, steadyRate) })
		w.settle()
		phase("idleness", func() { w.pass(idleSeconds * time.Second) })
		w.stop()
		phase("restart", start)
		w.stop()
		clear(w.disks)
		phase("restart without state", start)
		phase("rebalance", func() { w.start("b") })
		w.orderInEachPartition()
		phase("savepoint", func() {
			_, err := take.Take(w.t.Context(), w.job(), take.Options{Dest: w.t.TempDir()})
			require.NoError(w.t, err)
		})
		phase("deployment", func() {
			w.shop.recounts = true
			done, err := deploy.Run(w.t.Context(), w.job(), deploy.Options{Dest: w.t.TempDir()})
			require.NoError(w.t, err)
			require.NotNil(w.t, done, "nothing was deployed")
			w.stop()
			w.start("a", "b")
		})
		w.verify()
	})
	return costs
}

// checkLinear checks that s costs at most twelve times as much as a tenth of its partitions, in each phase of run.
func checkLinear(t *testing.T, s setup, run func(*testing.T, setup) map[string]cost) (few, many map[string]cost) {
	tenth := s
	tenth.partitions /= 10
	few, many = run(t, tenth), run(t, s)
	for phase := range few {
		assert.LessOrEqual(t, total(many[phase].requests), 12*total(few[phase].requests), "requests for %s", phase)
		assert.LessOrEqual(t, total(many[phase].bytes), 12*total(few[phase].bytes), "bytes for %s", phase)
	}
	return few, many
}

func TestCostIsLinearInPartitions(t *testing.T) {
	for _, s := range []shop{{ordered: true}, {}} {
		t.Run(s.String(), func(t *testing.T) {
			few, many := checkLinear(t, setup{shop: s, partitions: *partitions, workers: 2}, lifecycle)
			for _, write := range []kmsg.Key{kmsg.Produce, kmsg.EndTxn, kmsg.OffsetCommit} {
				assert.Zero(t, few["idleness"].requests[write]+many["idleness"].requests[write], "%s requests while idle", write.Name())
			}
			t.Log("\n" + trafficTable(few, many))
		})
	}
}

// trafficTable returns the bytes of two lifecycles in Markdown.
func trafficTable(few, many map[string]cost) string {
	table := fmt.Sprintf("| Traffic with the brokers | With %d partitions | With %d partitions |\n", *partitions/10, *partitions)
	table += "|---|--:|--:|\n"
	for _, row := range []struct {
		phase, label string
		seconds      float64
	}{
		{"first start", "First start, MB", 1},
		{"restart", "Restart, MB", 1},
		{"rebalance", "A second instance joins, MB", 1},
		{"savepoint", "Savepoint, MB", 1},
		{"deployment", "Deployment with a backfill, MB", 1},
		{"steady input", "Processing 13 kB/s of input, MB per second", steadySeconds},
		{"idleness", "Without input, MB per second", idleSeconds},
	} {
		megabytes := func(costs map[string]cost) float64 { return float64(total(costs[row.phase].bytes)) / 1e6 / row.seconds }
		table += fmt.Sprintf("| %s | %.2f | %.2f |\n", row.label, megabytes(few), megabytes(many))
	}
	return table
}

func TestJobWithoutEventTimeRepartitionsLittleMoreThanItsInput(t *testing.T) {
	simulate(t, setup{partitions: 96, workers: 2}, func(w *world) {
		w.start("a")
		w.orderInEachPartition()
		c := w.measure("steady input", func() { w.orderFor(steadyTime, steadyRate) })
		assert.LessOrEqual(w.t, c.repartitionBytes, 4*steadySeconds*steadyRate*orderBytes)
		w.verify()
	})
}
