package database

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestPartitionsThatShareAReaderAreIndependent(t *testing.T) {
	const records, budget = 300, 64 << 10
	kafkatest.Simulate(t, func(t *testing.T) {
		addrs := kafkatest.Fake(t, kfake.NumBrokers(1), kfake.SeedTopics(3, "log")).ListenAddrs()
		producer := kafkatest.NewClient(t, addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression())
		for i := range int32(2 * records) {
			require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "log", Partition: i % 2, Value: make([]byte, 1000)}).FirstErr())
		}
		options := []kgo.Opt{kgo.SeedBrokers(addrs...), kgo.Dialer(kafkatest.Dial)}
		r, err := newLogReader(&Config{Catalog: client.NewCatalog(nil), Options: options, Fetch: 4 << 10, QueueBytes: budget}, "log")
		require.NoError(t, err)
		stopped := make(chan struct{})
		go func() { r.run(t.Context()); close(stopped) }()
		t.Cleanup(func() { <-stopped })
		subscribe := func(partition int32, from int64) *subscription {
			s, err := r.subscribe(t.Context(), partition, from, new(batcher))
			require.NoError(t, err)
			return s
		}
		read := func(s *subscription, from, to int64) {
			for offset := from; offset < to; offset++ {
				got, err := s.poll(t.Context(), 1)
				require.NoError(t, err)
				require.Len(t, got, 1)
				require.Equal(t, offset, got[0].Offset)
			}
		}
		freeBytes := func() int64 {
			r.mu.Lock()
			defer r.mu.Unlock()
			return r.freeBytes
		}

		blocked, retried, failed := subscribe(0, 0), subscribe(1, 0), subscribe(2, 99)
		_, err = failed.poll(t.Context(), 1)
		require.ErrorIs(t, err, kerr.OffsetOutOfRange)
		read(retried, 0, 100)
		successor := subscribe(1, 50)
		retried.close()
		revoked, revoke := context.WithCancel(t.Context())
		revoke()
		_, err = r.subscribe(revoked, 1, 0, new(batcher))
		require.ErrorIs(t, err, context.Canceled)
		read(successor, 50, records)
		require.Positive(t, freeBytes(), "the blocked partition exceeds the budget")
		read(blocked, 0, records)
		require.EqualValues(t, budget, freeBytes())
	})
}

func TestEachClassOfFetchError(t *testing.T) {
	for class, fetches := range kafkatest.FetchErrors("t") {
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			require.Equal(t, class == "out of range" || class == "truncated" || class == "permanent", endsSubscription(p), class)
		})
	}
}
