//weir:integration

package scale

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// Tasks that open together share their requests, but not their failures.
func TestUnavailablePartitionBlocksOnlyItsTask(t *testing.T) {
	for name, fault := range map[string]kfake.Fault{
		"open transaction": {Keys: []kmsg.Key{kmsg.OffsetFetch}, Topic: orders.Name, Err: kerr.UnstableOffsetCommit, When: requiresStable},
		"input":            {Keys: []kmsg.Key{kmsg.ListOffsets}, Topic: orders.Name, Err: kerr.NotLeaderForPartition},
		"changelog":        {Keys: []kmsg.Key{kmsg.ListOffsets}, Topic: "shop-customers-changelog", Err: kerr.NotLeaderForPartition},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, setup{partitions: 6, workers: 1}, func(w *world) {
				w.start("a")
				fault.Partitions, fault.Count = []int32{0}, -1
				blocked := w.cluster.Fault(fault)
				w.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable}) // reopens all tasks
				w.orderInEachPartition()
				w.pass(time.Second)
				var customers []string
				for _, r := range kafkatest.ReadAll(w.t, w.addrs, counts.Name, kgo.ReadCommitted())[0] {
					if r.Key[0] == 'c' {
						customers = append(customers, string(r.Key))
					}
				}
				require.ElementsMatch(w.t, []string{"c1", "c2", "c3", "c4", "c5"}, customers)
				blocked.Remove()
				w.start()
				w.verify()
			})
		})
	}
}

func requiresStable(req kmsg.Request) bool { return req.(*kmsg.OffsetFetchRequest).RequireStable }
