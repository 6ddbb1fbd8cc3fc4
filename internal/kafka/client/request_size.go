package client

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

const (
	// requestOverhead is room for the fields of a Produce request around one batch, including the client ID, the
	// transactional ID and the topic name.
	requestOverhead = 1024
	// minBatchBytes and defaultBatchBytes are franz-go's lowest and default limits on the size of a batch.
	minBatchBytes, defaultBatchBytes = 512, 1_000_012
)

// RequestSize returns the options that limit every request to the given number of bytes.
func RequestSize(bytes int32) []kgo.Opt {
	opts := []kgo.Opt{kgo.BrokerMaxWriteBytes(bytes)}
	if bytes < defaultBatchBytes { // franz-go rejects a batch limit above the request limit
		opts = append(opts, kgo.ProducerBatchMaxBytes(bytes))
	}
	return opts
}

// LimitTo lowers the size limit of every topic to the largest batch that cl's options allow, so that larger records are
// rejected before they are produced. Call it before the catalog is used concurrently.
func (c *Catalog) LimitTo(cl *kgo.Client) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = sizeLimit(cl)
	for _, t := range c.topics {
		c.limit(t)
	}
}

// ApplyClientLimit lowers the size limit of a topic that is not cached, as LimitTo does for cached ones.
func (c *Catalog) ApplyClientLimit(t *flow.Topic) { c.limit(t) }

// sizeLimit returns a function that lowers a topic's MaxBytes to the largest batch that cl's options allow.
func sizeLimit(cl *kgo.Client) func(*flow.Topic) {
	request, _ := cl.OptValue(kgo.BrokerMaxWriteBytes).(int32)
	limit := request - requestOverhead
	if buffered, _ := cl.OptValue(kgo.MaxBufferedBytes).(int64); buffered > 0 {
		limit = int32(min(int64(limit), buffered))
	}
	// franz-go's default batch limit must not apply, because topics may accept more.
	batch := func(string) int32 { return math.MaxInt32 }
	if slices.ContainsFunc(cl.Opts(), func(opt kgo.Opt) bool { return optionName(opt) == "ProducerBatchMaxBytesFn" }) {
		batch = cl.OptValue(kgo.ProducerBatchMaxBytesFn).(func(string) int32)
	}
	return func(t *flow.Topic) {
		most := max(min(limit, batch(t.Name)), minBatchBytes)
		if most < t.MaxBytes || t.MaxBytes == 0 && most < defaultBatchBytes { // 0: the topic's own limit is unknown
			t.MaxBytes, t.ClientLimited = most, true
		}
	}
}
