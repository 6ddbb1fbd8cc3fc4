package embedded_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/embedded"
)

// Aborted records stay hidden even if the partitions hold more data than the fetch size limit.
func TestAbortedInLargeFetches(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cluster, err := embedded.Start()
	require.NoError(t, err)
	defer cluster.Close()
	client := func(opts ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.DefaultProduceTopic("in"))...)
		require.NoError(t, err)
		t.Cleanup(cl.Close)
		return cl
	}
	_, err = kadm.NewClient(client()).CreateTopic(ctx, 4, -1, nil, "in")
	require.NoError(t, err)

	writer := client(kgo.TransactionalID("writer"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	write := func(value []byte, end kgo.TransactionEndTry) {
		require.NoError(t, writer.BeginTransaction())
		for p := range int32(4) {
			for range 10 {
				require.NoError(t, writer.ProduceSync(ctx, &kgo.Record{Partition: p, Value: value}).FirstErr())
			}
		}
		require.NoError(t, writer.EndTransaction(ctx, end))
	}
	write(make([]byte, 10_000), kgo.TryAbort)
	write([]byte("committed"), kgo.TryCommit)

	reader := client(kgo.ConsumeTopics("in"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxBytes(150_000))
	for n := 0; n < 40; {
		fetches := reader.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			require.Equal(t, "committed", string(r.Value[:min(len(r.Value), 20)]))
			n++
		})
	}
}
