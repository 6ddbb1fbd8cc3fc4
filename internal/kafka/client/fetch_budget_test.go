package client

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// sizedClient records the fetch sizes that a budget chooses, within 16 MiB per response and 1 MiB per partition.
type sizedClient struct {
	Client
	response, partition int32
	allow               resizeFunc
	topic               string // of the next batches
}

func newSizedClient(budget int64) *sizedClient {
	c := &sizedClient{}
	c.fetches.bytes = budget
	c.allow = c.fetches.attach(func(response, partition int32) { c.response, c.partition = response, partition })
	c.allow(16<<20, 1<<20)
	return c
}

// receive reports batches of 100 kB.
func (c *sizedClient) receive(broker int32, batches, recordBytes int) {
	for range batches {
		c.fetches.OnFetchBatchRead(kgo.BrokerMetadata{NodeID: broker}, c.topic, 0,
			kgo.FetchBatchMetrics{NumRecords: 100_000 / recordBytes, CompressedBytes: 100_000 - batchHeaderBytes})
	}
}

func TestDecodedResponsesOfAllBrokersFitTheBudget(t *testing.T) {
	const budget = 32 << 20
	c := newSizedClient(budget)
	require.EqualValues(t, firstFetchBytes, c.response)
	c.receive(0, 10, 1000)
	require.EqualValues(t, 16<<20, c.response)

	c.receive(0, 2, 10)
	require.InEpsilon(t, budget, int64(c.response)/10*(10+RecordOverhead), 0.01)
	c.receive(1, 1, 10)
	require.InEpsilon(t, budget/2, int64(c.response)/10*(10+RecordOverhead), 0.01)

	c.receive(0, 100, 1000)
	require.InEpsilon(t, budget/2, int64(c.response)/10*(10+RecordOverhead), 0.05, "small records may follow again")
	c.receive(0, 20_000, 1000)
	require.InEpsilon(t, budget/2, int64(c.response)/1000*(1000+RecordOverhead), 0.01)

	c.allow(5000, 5000)
	require.EqualValues(t, 5000, c.response, "the limit on decompression still applies")
}

func TestFirstResponsesFitTheBudgetWithShortRecords(t *testing.T) {
	const budget, brokers, recordBytes = 4 << 20, 6, 6
	addrs := kafkatest.Fake(t, kfake.NumBrokers(brokers)).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "t", 200, nil)
	catalog := NewCatalog(kadm.NewClient(kafkatest.NewClient(t, addrs)))
	require.NoError(t, catalog.Load(t.Context(), "t"))
	c := newSizedClient(0)
	c.fetches.init(&Config{BufferBytes: 2 * budget, Catalog: catalog})
	c.allow(16<<20, 1<<20)
	require.InEpsilon(t, budget, brokers*int64(c.response)/recordBytes*(recordBytes+RecordOverhead), 0.2)
}

func TestResponsesStaySmallForATopicWithABacklog(t *testing.T) {
	const budget = 32 << 20
	c := newSizedClient(budget)
	c.topic = "small"
	c.receive(0, 2, 10)
	forSmallRecords := c.response
	c.topic = "large"
	c.receive(0, 20_000, 1000)
	c.ExpectRecords("large")
	c.ExpectRecords("unread")
	require.EqualValues(t, 16<<20, c.response)
	c.ExpectRecords("small")
	require.Equal(t, forSmallRecords, c.response)
}

func TestPartitionFetchesHoldAtLeastABatch(t *testing.T) {
	c := newSizedClient(32 << 20)
	c.receive(0, 10, 100)
	c.LimitPartitionFetches(3000 * (100 + RecordOverhead))
	require.InEpsilon(t, 3000*100, c.partition, 0.01)
	c.LimitPartitionFetches(1)
	require.EqualValues(t, 112_500, c.partition)
	c.LimitPartitionFetches(0)
	require.EqualValues(t, 1<<20, c.partition)
}

func TestFetchSizesOfTheUserAreKept(t *testing.T) {
	c := newSizedClient(0)
	c.receive(0, 10, 10)
	c.LimitPartitionFetches(1)
	require.Equal(t, []int32{16 << 20, 1 << 20}, []int32{c.response, c.partition})
	require.Equal(t, 100_000*(10+RecordOverhead), c.DecodedBytes())
}
