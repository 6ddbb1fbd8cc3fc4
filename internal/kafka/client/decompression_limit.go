package client

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// decompressionLimit stops decoding a response that exceeds its budget; franz-go then fetches the rest again. To make that rare, it
// also lowers the fetch size to what recent responses allowed. It is safe for concurrent use.
type decompressionLimit struct {
	large   *largeBatches
	budget  int64
	fetches *fetchBudget // nil except for a worker

	// reject makes the next Decompress fail. Decompress is not told which response a batch belongs to, but OnFetchBatchRead is, and
	// runs after every batch. If a concurrent response takes the rejection, it only fetches some batches again.
	reject atomic.Bool
	// missedTurn makes the next OnFetchBatchRead reject the rest of its response, in which each large batch would wait again.
	missedTurn atomic.Bool

	mu                     sync.Mutex
	resize                 resizeFunc
	maxBytes, maxPartBytes int32                   // as configured
	fetchBytes             int32                   // current limit
	responses              map[int32]*responseSize // the latest of each broker
}

// A resizeFunc sets the limits of the next fetch requests.
type resizeFunc func(maxBytes, maxPartitionBytes int32)

const batchHeaderBytes = 61

type responseSize struct{ wire, decompressed int64 }

// minFetchBytes is the lowest fetch size. Brokers return at least one batch regardless.
const minFetchBytes = 1 << 10

// errOverBudget wraps a retriable Kafka error, so that franz-go fetches the batch again without reporting it.
var errOverBudget = fmt.Errorf("the fetch response exceeds its memory budget: %w", kerr.ThrottlingQuotaExceeded)

// Decompress implements kgo.Decompressor.
func (l *decompressionLimit) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if l.reject.Swap(false) {
		return nil, errOverBudget
	}
	out, err := l.large.decompress(src, codec)
	if errors.Is(err, errOverBudget) {
		l.missedTurn.Store(true)
	}
	return out, err
}

// OnNewClient implements kgo.HookNewClient.
func (l *decompressionLimit) OnNewClient(cl *kgo.Client) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.maxBytes, l.maxPartBytes = cl.OptValue(kgo.FetchMaxBytes).(int32), cl.OptValue(kgo.FetchMaxPartitionBytes).(int32)
	l.fetchBytes, l.resize = l.maxBytes, cl.UpdateFetchMaxBytes
	l.large.client = cl
	if l.fetches != nil {
		l.resize = l.fetches.attach(l.resize)
		l.resize(l.maxBytes, l.maxPartBytes)
	}
}

// OnClientClosed implements kgo.HookClientClosed.
func (l *decompressionLimit) OnClientClosed(*kgo.Client) { l.large.close() }

// OnBrokerRead implements kgo.HookBrokerRead. It starts the count for a new response.
func (l *decompressionLimit) OnBrokerRead(broker kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if kmsg.Key(key) != kmsg.Fetch {
		return
	}
	l.reject.Store(false)
	l.large.onResponse(broker.NodeID)
	l.mu.Lock()
	defer l.mu.Unlock()
	previous := l.response(broker)
	if previous.wire > int64(l.fetchBytes)/2 && previous.decompressed < l.budget/4 {
		l.setFetchBytes(2 * int64(l.fetchBytes))
	}
	*previous = responseSize{}
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (l *decompressionLimit) OnFetchBatchRead(broker kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	l.large.onRead(broker.NodeID, m.UncompressedBytes)
	l.mu.Lock()
	defer l.mu.Unlock()
	r, target := l.response(broker), l.budget*3/4
	r.wire += int64(m.CompressedBytes) + batchHeaderBytes
	if m.CompressionType != 0 {
		before := r.decompressed
		if r.decompressed += int64(m.UncompressedBytes); before < target && r.decompressed >= target {
			l.setFetchBytes(min(r.wire, int64(l.fetchBytes)))
		}
	}
	if l.missedTurn.Swap(false) {
		r.decompressed = max(r.decompressed, l.budget)
	}
	if r.decompressed >= l.budget {
		l.reject.Store(true)
	}
}

func (l *decompressionLimit) response(broker kgo.BrokerMetadata) *responseSize {
	r := l.responses[broker.NodeID]
	if r == nil {
		r = &responseSize{}
		l.responses[broker.NodeID] = r
	}
	return r
}

func (l *decompressionLimit) setFetchBytes(n int64) {
	if bytes := int32(min(max(n, minFetchBytes), int64(l.maxBytes))); bytes != l.fetchBytes {
		l.fetchBytes = bytes
		l.resize(bytes, min(bytes, l.maxPartBytes))
	}
}

var _ interface {
	kgo.HookNewClient
	kgo.HookClientClosed
	kgo.HookBrokerRead
	kgo.HookFetchBatchRead
} = (*decompressionLimit)(nil)
