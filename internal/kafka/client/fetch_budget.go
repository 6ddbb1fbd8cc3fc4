package client

import (
	"math"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A fetchBudget sizes a worker's fetch requests so that the decoded responses of all brokers together fit in memory. Kafka's limits count
// bytes on the wire, but a small record takes up to twenty times as much in memory, and franz-go buffers one response per broker.
//
// It is safe for concurrent use.
type fetchBudget struct {
	bytes   int64 // for all responses; 0 if the user has chosen the fetch sizes
	leaders int   // the brokers that may answer the first requests

	mu        sync.Mutex
	resize    resizeFunc
	allowed   struct{ response, partition int32 } // by the configuration and the decompressionLimit
	partition int64                               // see LimitPartitionFetches
	brokers   map[int32]bool                      // those that have sent records
	decoded   int64                               // memory of all batches so far
	samples   map[string]*fetchSample             // by topic

	// The largest values of recent samples; 0 before the first batch.
	expansion  float64 // decoded bytes per byte on the wire
	batchBytes int64
}

// A fetchSample adds up the latest batches of a topic.
type fetchSample struct {
	wire, decoded, largestBatch int64
	lastExpansion               float64 // of the topic's previous sample
}

const (
	// sampleBytes is the amount of decoded records after which the fetch sizes are adjusted.
	sampleBytes = 256 << 10
	// firstFetchBytes limits the responses until the expansion is known. So does firstExpansion, that of short, compressed records.
	firstFetchBytes = 512 << 10
	firstExpansion  = 32
)

func (b *fetchBudget) init(cfg *Config) {
	if len(optionsNamed(cfg.Common, "FetchMaxBytes", "FetchMaxPartitionBytes")) == 0 {
		b.bytes = max(cfg.BufferBytes/2, decodeOverhead*int64(cfg.FetchMaxBytes))
	}
	b.leaders = cfg.Catalog.leaderCount()
}

// partitionFetchBytes returns FetchMaxBytes, or the size of the largest batch if that is only a little more, as it is by default.
// Otherwise any response could lack a partition; see fetchOmissions.
func partitionFetchBytes(cfg *Config) int32 {
	if batch := cfg.Catalog.largestBatch(cfg.Topics); batch-cfg.FetchMaxBytes <= cfg.FetchMaxBytes/16 {
		return max(batch, cfg.FetchMaxBytes)
	}
	return cfg.FetchMaxBytes
}

// DecodedBytes returns the memory that all fetch responses so far have taken, including the records that a pause has discarded.
func (c *Client) DecodedBytes() int64 {
	c.fetches.mu.Lock()
	defer c.fetches.mu.Unlock()
	return c.fetches.decoded
}

// LimitPartitionFetches requests only as many records of each partition as take the given memory, but at least a batch. 0 lifts the limit.
func (c *Client) LimitPartitionFetches(bytes int64) {
	c.fetches.mu.Lock()
	defer c.fetches.mu.Unlock()
	if c.fetches.partition != bytes {
		c.fetches.partition = bytes
		c.fetches.apply()
	}
}

// ExpectRecords keeps the responses small enough for the records of a topic that has a backlog. Brokers serve partitions in turn, so the
// client can read only other topics for so long that it would forget how much this one expands.
func (c *Client) ExpectRecords(topic string) {
	b := &c.fetches
	b.mu.Lock()
	defer b.mu.Unlock()
	if s := b.samples[topic]; s != nil && s.lastExpansion > b.expansion {
		b.expansion = s.lastExpansion
		b.apply()
	}
}

// attach takes over the fetch sizes of a new client, and returns a replacement for its UpdateFetchMaxBytes.
func (b *fetchBudget) attach(resize resizeFunc) resizeFunc {
	b.resize, b.brokers, b.samples = resize, map[int32]bool{}, map[string]*fetchSample{}
	return func(maxBytes, maxPartitionBytes int32) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.allowed.response, b.allowed.partition = maxBytes, maxPartitionBytes
		b.apply()
	}
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (b *fetchBudget) OnFetchBatchRead(broker kgo.BrokerMetadata, topic string, _ int32, m kgo.FetchBatchMetrics) {
	wire := int64(m.CompressedBytes) + batchHeaderBytes
	decoded := wire + int64(m.NumRecords)*RecordOverhead
	if m.CompressionType != 0 {
		decoded += int64(m.UncompressedBytes)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.brokers[broker.NodeID] = true
	b.decoded += decoded
	s := b.samples[topic]
	if s == nil {
		s = new(fetchSample)
		b.samples[topic] = s
	}
	s.wire, s.decoded, s.largestBatch = s.wire+wire, s.decoded+decoded, max(s.largestBatch, wire)
	if s.decoded < sampleBytes && b.expansion > 0 || b.bytes == 0 {
		return
	}
	// Topics with different records alternate, so an old maximum halves only while the client reads eight times its budget.
	decay := math.Exp2(-float64(s.decoded) / float64(8*b.bytes))
	expansion := float64(s.decoded) / float64(s.wire)
	b.expansion = max(expansion, b.expansion*decay)
	b.batchBytes = max(s.largestBatch, int64(float64(b.batchBytes)*decay))
	*s = fetchSample{lastExpansion: expansion}
	b.apply()
}

// apply sets the sizes of the next requests. b.mu must be held.
func (b *fetchBudget) apply() {
	response, partition := int64(b.allowed.response), int64(b.allowed.partition)
	onWire := func(decoded int64) int64 { return max(int64(float64(decoded)/b.expansion), minFetchBytes) }
	switch {
	case b.bytes == 0:
	case b.expansion == 0:
		response = min(response, firstFetchBytes, max(b.bytes/firstExpansion/int64(max(b.leaders, 1)), minFetchBytes))
	default:
		response = min(response, onWire(b.bytes/int64(len(b.brokers))))
		if b.partition > 0 { // a broker exceeds this limit only for the first batch of a response, so less would waste round trips
			partition = min(partition, max(onWire(b.partition), b.batchBytes+b.batchBytes/8))
		}
	}
	b.resize(int32(response), int32(partition))
}

var _ kgo.HookFetchBatchRead = (*fetchBudget)(nil)
