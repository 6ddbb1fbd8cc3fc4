package brokers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// An upstream job writes the results of the past hours. Its transaction markers have the present time, so the broker lists the first of
// them as the start.
func TestFromSkipsOlderRecordsBehindATransactionMarker(t *testing.T) {
	t.Parallel()
	addrs, now := kafkatest.Shared(t).Addrs(), time.Now()
	kafkatest.CreateTopic(t, addrs, "timed-in", 1, nil)
	kafkatest.CreateTopic(t, addrs, "timed-out", 1, nil)
	upstream := kafkatest.NewClient(t, addrs, kgo.TransactionalID("upstream"), kgo.DefaultProduceTopic("timed-in"))
	for _, hoursAgo := range []string{"5h", "4h", "2h", "6h", "1h"} {
		age, err := time.ParseDuration(hoursAgo)
		require.NoError(t, err)
		require.NoError(t, upstream.BeginTransaction())
		r := &kgo.Record{Key: []byte("age"), Value: []byte(hoursAgo), Timestamp: now.Add(-age)}
		require.NoError(t, upstream.ProduceSync(t.Context(), r).FirstErr())
		require.NoError(t, upstream.EndTransaction(t.Context(), kgo.TryCommit))
	}
	kafkatest.ReadAll(t, addrs, "timed-in", kgo.ReadCommitted()) // waits for the last marker

	top := stream.New("timed")
	top.Stream(text("timed-in"), stream.From(now.Add(-3*time.Hour))).To(text("timed-out"))
	newApp(t, addrs, "").runUntilEnd(t, top)
	require.Equal(t, []string{"age=2h", "age=6h", "age=1h"}, read(t, addrs, "timed-out"))
}
