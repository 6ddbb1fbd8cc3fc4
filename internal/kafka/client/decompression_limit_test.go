package client

import (
	"bytes"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

type countingDecompressor struct {
	kgo.Decompressor
	calls atomic.Int64
}

func (d *countingDecompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	d.calls.Add(1)
	return d.Decompressor.Decompress(src, codec)
}

// compressibleTopic fills topic "t" with records that each form one zstd batch.
func compressibleTopic(t *testing.T, partitions int32, records, size int) []kgo.Opt {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, "t"))
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	seeds := kgo.SeedBrokers(cluster.ListenAddrs()...)
	producer, err := kgo.NewClient(seeds, kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	defer producer.Close()
	for i := range int32(records) {
		r := &kgo.Record{Topic: "t", Partition: i % partitions, Value: bytes.Repeat([]byte("a"), size)}
		require.NoError(t, producer.ProduceSync(t.Context(), r).FirstErr())
	}
	return []kgo.Opt{seeds, kgo.ConsumeTopics("t"), kgo.RetryBackoffFn(backoff)}
}

func TestConsumerLimitsDecompressedBytesPerResponse(t *testing.T) {
	const partitions, records, size, budget = 4, 100, 200_000, 1 << 20
	users := &countingDecompressor{Decompressor: kgo.DefaultDecompressor()}
	cl, err := NewConsumer(budget, append(compressibleTopic(t, partitions, records, size), kgo.WithDecompressor(users))...)
	require.NoError(t, err)
	defer cl.Close()
	var next [partitions]int64
	for read := 0; read < records; {
		fetches := cl.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		require.LessOrEqual(t, fetches.NumRecords()*size, budget+size)
		fetches.EachRecord(func(r *kgo.Record) {
			require.Equal(t, next[r.Partition], r.Offset)
			require.Len(t, r.Value, size)
			next[r.Partition]++
			read++
		})
	}
	require.EqualValues(t, records, users.calls.Load(), "each batch goes through the user's decompressor once")
}

func TestConsumerReadsABatchThatExceedsTheBudget(t *testing.T) {
	cl, err := NewConsumer(1000, compressibleTopic(t, 1, 3, 500_000)...)
	require.NoError(t, err)
	defer cl.Close()
	for range 3 {
		require.Equal(t, 1, cl.PollFetches(t.Context()).NumRecords())
	}
}

func TestConsumerHonorsTheUsersBatchLimit(t *testing.T) {
	cl, err := NewConsumer(1<<20, append(compressibleTopic(t, 1, 1, 500_000), kgo.MaxDecompressBatchBytes(100_000))...)
	require.NoError(t, err)
	defer cl.Close()
	var tooLarge *kgo.ErrDecompressTooLarge
	require.ErrorAs(t, cl.PollFetches(t.Context()).Err(), &tooLarge)
}

func TestFetchSizeFollowsTheCompressionRatio(t *testing.T) {
	var size int32
	l := &decompressionLimit{large: new(largeBatches), budget: 4 << 20, maxBytes: 4 << 20, fetchBytes: 4 << 20,
		responses: map[int32]*responseSize{}, resize: func(n, _ int32) { size = n }}
	respond := func(ratio int) {
		l.OnBrokerRead(kgo.BrokerMetadata{}, 1, 0, 0, 0, nil)
		for range l.fetchBytes / 1000 {
			l.OnFetchBatchRead(kgo.BrokerMetadata{}, "t", 0, kgo.FetchBatchMetrics{
				CompressedBytes: 939, UncompressedBytes: 1000 * ratio, CompressionType: uint8(min(ratio-1, 1)),
			})
		}
	}
	respond(100)
	require.InEpsilon(t, 3<<20/100, size, 0.05)
	for range 10 {
		respond(1)
	}
	require.EqualValues(t, 4<<20, size)
}
