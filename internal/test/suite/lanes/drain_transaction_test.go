package lanes

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// 3 is in a transaction that stays open for ten seconds, so 4 and later numbers wait for it. A drain must not let them pass.
func TestDrainWaitsForAnOpenTransaction(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		records := backlog(40, func(n int64) int32 {
			if n == 1 || n == 3 {
				return 1
			}
			return 0
		})
		f.send(records[:2]...)
		f.start()
		f.awaitOutput(2)
		producer := kafkatest.NewClient(t, f.addrs, kgo.TransactionalID("slow"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		require.NoError(t, producer.BeginTransaction())
		for i, r := range records[2:] {
			r.Timestamp = time.Now().Add(time.Duration(i) * time.Millisecond)
		}
		require.NoError(t, producer.ProduceSync(t.Context(), records[2]).FirstErr())
		f.send(records[3:]...)
		<-time.After(2 * time.Second) // simulated
		f.awaitOutput(2)
		time.AfterFunc(8*time.Second, func() { _ = producer.EndTransaction(t.Context(), kgo.TryCommit) })
		f.take(true)
		require.Equal(t, inOrder(40), f.awaitOutput(40))
	})
}
