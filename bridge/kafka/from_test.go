package kafka_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/bridge/kafka"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

func TestFromKeepsRecordsAndPartitions(t *testing.T) {
	t.Parallel()
	other, own := newSite(t, 3, nil), newSite(t, 3, nil)
	for p := range int32(3) {
		for _, r := range varied() {
			r.Partition = p
			require.NoError(t, other.client.ProduceSync(t.Context(), r).FirstErr())
		}
	}
	own.ingest("app", other)
	own.await("\x00", "\x00", "\x00")
	other.put(1, "end")
	own.await("\x00", "\x00end", "\x00")
	for p, records := range other.records() {
		require.Equal(t, content(records), content(own.records()[p]))
	}
}

func TestFromCopiesOnlyCommittedRecords(t *testing.T) {
	t.Parallel()
	other, own := newSite(t, 1, nil), newSite(t, 1, nil)
	producer := kafkatest.NewClient(t, other.Brokers, kgo.TransactionalID("writer"), kgo.DefaultProduceTopic(topic))
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint(end))).FirstErr())
		require.NoError(t, producer.EndTransaction(t.Context(), end))
	}
	source := kafka.From(other.Cluster, topic, topic)
	run := apptest.Start(t, func(ctx context.Context) error { return stream.Ingest(ctx, own.config("app"), source) })
	own.await("true")
	kafkatest.Eventually(t, timeout, func() error {
		if lag, err := source.(stream.LagReporter).Lag(t.Context()); lag.Messages != 0 {
			return fmt.Errorf("the lag is %d, with the error %v", lag.Messages, err)
		}
		return nil
	})
	run.Stop()

	other.deleteBefore(0, 4) // the aborted record and the markers are no gap
	other.put(0, "!")
	own.ingest("app", other)
	own.await("true!")
}

func TestFromStopsAtAGapUnlessItSkips(t *testing.T) {
	t.Parallel()
	other, own := newSite(t, 2, nil), newSite(t, 2, nil)
	other.put(0, "x", "a")
	other.deleteBefore(0, 1) // before the first start, so it is no gap
	run := own.ingest("app", other)
	own.await("a", "")
	run.Stop()

	other.put(1, "x", "x", "b")
	other.deleteBefore(1, 2)
	require.ErrorContains(t, own.ingest("app", other).Wait(), "offsets 0 to 1 of partition 1 were deleted before they were copied")
	own.ingest("app", other, kafka.SkipGaps())
	own.await("a", "b")
}

//weir:race
func TestFromStopsAtAGapWhileItRuns(t *testing.T) {
	t.Parallel()
	other := newSite(t, 1, nil)
	other.put(0, slices.Repeat([]string{"x"}, 20)...)
	other.Client = []kgo.Opt{kgo.FetchMaxPartitionBytes(1)} // one batch per fetch
	source := kafka.From(other.Cluster, topic, topic)
	defer source.Close()
	require.NoError(t, source.Open(t.Context(), nil))
	other.deleteBefore(0, 15)
	var last []byte
	for offset := int64(0); ; {
		records, position, err := source.Next(t.Context())
		if err != nil {
			break
		}
		for _, r := range records {
			require.Equal(t, offset, r.Offset)
			offset++
		}
		last = position
	}
	require.NoError(t, source.Close())
	servertest.RequirePermanent(t, source.Open(t.Context(), last), "to 14 of partition 0 were deleted")
}

func TestFromStopsAtARecreatedTopic(t *testing.T) {
	t.Parallel()
	other, own := newSite(t, 1, nil), newSite(t, 1, nil)
	other.put(0, "a")
	run := own.ingest("app", other)
	own.await("a")
	_, err := other.admin.DeleteTopic(t.Context(), topic)
	require.NoError(t, err)
	other = siteAt(t, other.Brokers, 1, nil)
	other.put(0, "b", "c")
	require.ErrorContains(t, run.Wait(), "the topic was recreated")
	require.ErrorContains(t, own.ingest("app", other).Wait(), "use a new Config.ID")
	own.ingest("again", other)
	own.await("abc")
}

func TestFromStopsAtATruncatedLog(t *testing.T) {
	t.Parallel()
	broker := kafkatest.Start(t)
	other, own := siteAt(t, broker.Addrs(), 1, nil), newSite(t, 1, nil)
	other.put(0, "a", "b", "c")
	run := own.ingest("app", other)
	own.await("abc")
	run.Stop()

	require.NoError(t, broker.Stop())
	require.NoError(t, broker.CutTail(topic, 0, 1))
	require.NoError(t, broker.Restart())
	other.connect()
	other.put(0, "x")
	require.ErrorContains(t, own.ingest("app", other).Wait(), "it was read up to offset 2, but it ends at offset 2")
	other.put(0, "y", "z") // now only the leader epoch shows it
	require.ErrorContains(t, own.ingest("app", other).Wait(), "its log diverges at or before offset 1")
	own.await("abc")
}

//weir:race
func TestFromFollowsAddedPartitions(t *testing.T) {
	t.Parallel()
	other, own := newSite(t, 1, nil), newSite(t, 1, nil)
	other.put(0, "a")
	run := own.ingest("app", other)
	own.await("a")
	other.grow(2)
	other.put(1, "b")
	require.ErrorContains(t, run.Wait(), "topic orders has 1 partitions, but the source keeps the partition numbers of an input with 2; "+
		"give both the same number: add partitions, or copy to a new topic")
	require.ErrorContains(t, own.ingest("app", other, kafka.ByKey()).Wait(), "would move keys to other partitions; remove kafka.ByKey()")

	own.grow(2)
	other.put(1, "c")
	own.ingest("app", other)
	own.await("a", "bc")
}

func TestFromWarnsIfItMixesPartitions(t *testing.T) {
	t.Parallel()
	byKey := []kafka.FromOption{kafka.ByKey()}
	for _, c := range []struct {
		partitions int32
		opts       []kafka.FromOption
		want       []string
		warnings   int
	}{{2, byKey, []string{"a"}, 1}, {1, byKey, []string{"a"}, 0}, {2, nil, []string{"", "a"}, 0}} {
		other, own, log := newSite(t, c.partitions, nil), newSite(t, int32(len(c.want)), nil), new(apptest.Log)
		other.put(c.partitions-1, "a")
		cfg, source := own.config("app"), kafka.From(other.Cluster, topic, topic, c.opts...)
		cfg.Logger = log.Logger()
		apptest.Start(t, func(ctx context.Context) error { return stream.Ingest(ctx, cfg, source) })
		own.await(c.want...)
		require.Len(t, log.Lines("WARN", "mixes the source's partitions", "remove kafka.ByKey()"), c.warnings)
	}
}

func TestFromKeepsThePartitioningOfItsFirstRecord(t *testing.T) {
	t.Parallel()
	other := newSite(t, 1, nil)
	other.put(0, "a", "b")
	sources := []stream.Source{kafka.From(other.Cluster, topic, topic), kafka.From(other.Cluster, topic, topic, kafka.ByKey())}
	for i, scheme := range []string{"source", "key"} {
		source := sources[i]
		require.NoError(t, source.Open(t.Context(), []byte(`{"topic":"orders","partitions":[{"offset":1,"epoch":-1}]}`)))
		_, position, err := source.Next(t.Context())
		require.NoError(t, err)
		require.NotContains(t, string(position), "partitioning")
		records, position, err := source.Next(t.Context())
		require.NoError(t, err)
		require.Equal(t, "b", string(records[0].Value))
		require.Contains(t, string(position), `"partitioning":"`+scheme+`"`)
		require.NoError(t, source.Open(t.Context(), position))
		require.NoError(t, source.Close())
		servertest.RequirePermanent(t, sources[1-i].Open(t.Context(), position), "would move keys")
	}
}

func TestFromLimitsTheSizeOfABatch(t *testing.T) {
	t.Parallel()
	other := newSite(t, 1, nil)
	other.put(0, slices.Repeat([]string{strings.Repeat("x", 900<<10)}, 20)...) // they compress into one fetch response
	source := kafka.From(other.Cluster, topic, topic)
	defer source.Close()
	require.NoError(t, source.Open(t.Context(), nil))
	for total := 0; total < 20; {
		records, position, err := source.Next(t.Context())
		require.NoError(t, err)
		require.LessOrEqual(t, len(records), 9)
		total += len(records)
		require.Contains(t, string(position), fmt.Sprintf(`"partitions":[{"offset":%d,"epoch":`, total))
	}
}

func TestFromRejectsInvalidSettings(t *testing.T) {
	t.Parallel()
	other := newSite(t, 1, nil)
	open := func(source stream.Source, position string) error {
		defer source.Close()
		if position == "" {
			return source.Open(t.Context(), nil)
		}
		return source.Open(t.Context(), []byte(position))
	}
	servertest.RequirePermanent(t, open(kafka.From(kafka.Cluster{}, topic, topic), ""), "Cluster.Brokers must not be empty")
	servertest.RequirePermanent(t, open(kafka.From(other.Cluster, "missing", topic), ""), "create the topic")
	servertest.RequirePermanent(t, open(kafka.From(other.Cluster, "", topic), ""), "empty")
	servertest.RequirePermanent(t, open(kafka.From(other.Cluster, topic, ""), ""), "empty")
	for _, position := range []string{"7", `{"topic":"other","partitions":[{}]}`, `{"topic":"orders","partitions":[{"offset":-1}]}`} {
		servertest.RequirePermanent(t, open(kafka.From(other.Cluster, topic, topic), position), "invalid or belongs to another source")
	}
	for name, opt := range map[string]kgo.Opt{
		"ConsumerGroup": kgo.ConsumerGroup("g"), "TransactionalID": kgo.TransactionalID("t"), "ConsumeTopics": kgo.ConsumeTopics(topic),
		"DisableIdempotentWrite": kgo.DisableIdempotentWrite(), "AllowAutoTopicCreation": kgo.AllowAutoTopicCreation(),
		"ConsumePartitions": kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset()}}),
	} {
		other.Client = []kgo.Opt{opt}
		servertest.RequirePermanent(t, open(kafka.From(other.Cluster, topic, topic), ""), "must not contain kgo."+name)
	}
}

func TestFromRefusesToCopyATopicOntoItself(t *testing.T) {
	t.Parallel()
	own := newSite(t, 1, nil)
	own.put(0, "a")
	require.ErrorContains(t, own.ingest("copy", own).Wait(), "it is also the destination")
	own.await("a")
}

// firstBatch opens a source, which stays open until the test ends.
func firstBatch(t *testing.T, other *site, position []byte) (records []*kgo.Record) {
	source := kafka.From(other.Cluster, topic, topic)
	t.Cleanup(func() { source.Close() })
	err := source.Open(t.Context(), position)
	for err == nil && len(records) == 0 {
		records, _, err = source.Next(t.Context())
	}
	require.NoError(t, err)
	return records
}

func TestFromAcceptsAPositionWithoutEpochs(t *testing.T) {
	t.Parallel()
	other := newSite(t, 1, nil)
	other.put(0, "a")
	other.fake.ShufflePartitionLeaders()
	other.connect()
	other.put(0, "b", "c", "d")
	require.Equal(t, "d", string(firstBatch(t, other, []byte(`{"topic":"orders","partitions":[{"offset":3}]}`))[0].Value))
}

type decompressedBytes struct{ atomic.Int64 }

func (d *decompressedBytes) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	d.Add(int64(m.UncompressedBytes))
}

func TestFromLimitsDecompressedBytes(t *testing.T) {
	t.Parallel()
	other, read := newSite(t, 1, nil), new(decompressedBytes)
	producer := kafkatest.NewClient(t, other.Brokers, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	for range 40 {
		require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Value: make([]byte, 900_000)}).FirstErr())
	}
	other.Client = []kgo.Opt{kgo.WithHooks(read)}
	firstBatch(t, other, nil)
	require.Less(t, read.Load(), int64(20<<20), "two responses of about 8 MiB")
}

func TestFromStopsAtABatchBeyondItsMemoryLimit(t *testing.T) {
	t.Parallel()
	other, own := newSite(t, 1, nil), newSite(t, 1, nil)
	kafkatest.ProduceBatch(t, other.client, topic, 0, kafkatest.ZstdBatch(t, 20, make([]byte, 500_000)))
	cfg := own.config("app")
	cfg.MemoryLimit = 32 << 20
	err := stream.Ingest(t.Context(), cfg, kafka.From(other.Cluster, topic, topic))
	require.ErrorContains(t, err, "partition 0: the compressed batch at offsets 0 to 19 needs more than 8 MiB")
	own.ingest("app", other)
	kafkatest.Eventually(t, timeout, func() error {
		if n := len(own.records()[0]); n != 20 {
			return fmt.Errorf("%d of 20 records are copied", n)
		}
		return nil
	})
}
