package client

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchOmissions notices the fetch responses that may lack a partition although it has records.
//
// Except at the start of a response, a broker returns nothing for a partition whose next batch exceeds the limit per partition, or the
// room that is left in the response. franz-go then drops the partition together with its end offset, so it looks idle. A response is
// known to be complete only if both limits had room for the largest batch that the topics accept.
//
// It is safe for concurrent use.
type fetchOmissions struct {
	possible atomic.Bool // since the last call of MayHaveOmitted

	mu                  sync.Mutex
	largestBatch        int32
	response, partition int32                  // the current limits
	lowestResponse      int32                  // so far
	lowestPartition     int32                  // in the current fetch sessions, which keep the limit of an idle partition
	brokers             map[int32]responseRoom // by node ID
}

type responseRoom struct {
	left int32 // in the broker's last response
	next int32 // the lowest limit since then; the next request has at least this
}

func newFetchOmissions(largestBatch int32) *fetchOmissions {
	return &fetchOmissions{
		largestBatch: largestBatch, lowestResponse: math.MaxInt32, lowestPartition: math.MaxInt32, brokers: map[int32]responseRoom{},
	}
}

// MayHaveOmitted reports whether a response since the last call may lack a partition that has records. A response is reported before its
// records can be polled.
func (c *Client) MayHaveOmitted() bool { return c.fetches.omissions.possible.Swap(false) }

// HasOutdatedFetchLimits reports whether responses may lack partitions because of a limit that has been lifted. Resume ends that.
func (c *Client) HasOutdatedFetchLimits() bool {
	o := c.fetches.omissions
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.lowestPartition < o.largestBatch && o.partition >= o.largestBatch
}

// newSessions must be followed by a seek, before the next poll. That discards all responses, and starts new fetch sessions.
func (o *fetchOmissions) newSessions() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lowestPartition = o.partition
}

// limit must be called before requests use new limits.
func (o *fetchOmissions) limit(response, partition int32) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.response, o.lowestResponse = response, min(o.lowestResponse, response)
	o.partition, o.lowestPartition = partition, min(o.lowestPartition, partition)
	for id, room := range o.brokers {
		o.brokers[id] = responseRoom{left: room.left, next: min(room.next, response)}
	}
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (o *fetchOmissions) OnBrokerRead(broker kgo.BrokerMetadata, key int16, bytes int, _, _ time.Duration, err error) {
	if kmsg.Key(key) != kmsg.Fetch || err != nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	limit := o.lowestResponse
	if room, known := o.brokers[broker.NodeID]; known {
		limit = room.next
	}
	o.brokers[broker.NodeID] = responseRoom{left: limit - int32(bytes), next: o.response}
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead. A response without a batch has omitted none.
func (o *fetchOmissions) OnFetchBatchRead(broker kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.largestBatch = max(o.largestBatch, int32(m.CompressedBytes+batchHeaderBytes)) // a topic's limit can change
	if min(o.lowestPartition, o.brokers[broker.NodeID].left) < o.largestBatch {
		o.possible.Store(true)
	}
}

var _ interface {
	kgo.HookBrokerRead
	kgo.HookFetchBatchRead
} = (*fetchOmissions)(nil)
