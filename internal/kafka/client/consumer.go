package client

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ReaderBytes is the decompression limit for clients that read changelogs and global tables.
const ReaderBytes = 8 << 20

// A Consumer is a client whose fetched records take limited memory. Kafka's fetch limits apply to compressed bytes, and franz-go
// decompresses a whole response at once.
//
// The records of one poll should be garbage by the next one, which returns their memory to the BatchBudget.
type Consumer struct {
	*kgo.Client
	large *largeBatches
	opts  []kgo.Opt
}

// NewConsumer returns a client whose fetch responses decompress to about the given number of bytes at most, or to one batch if that is
// larger. [LimitBatches] sets the limit for a batch.
func NewConsumer(decompressedBytes int64, opts ...kgo.Opt) (*Consumer, error) {
	return newConsumer(decompressedBytes, nil, nil, opts)
}

// NewConsumer is like the function, but the client shares b, unless that is nil. It must keep polling until it is closed.
func (b *BatchBudget) NewConsumer(decompressedBytes int64, opts ...kgo.Opt) (*Consumer, error) {
	return newConsumer(decompressedBytes, b, nil, opts)
}

// newConsumer is like NewConsumer. fetches, unless nil, can lower the fetch sizes further.
func newConsumer(decompressedBytes int64, batches *BatchBudget, fetches *fetchBudget, opts []kgo.Opt) (*Consumer, error) {
	if batches == nil {
		batches = new(BatchBudget)
	}
	large, err := newLargeBatches(batches, decompressedBytes, opts)
	if err != nil {
		return nil, err
	}
	l := &decompressionLimit{large: large, budget: decompressedBytes, responses: map[int32]*responseSize{}, fetches: fetches}
	cl, err := NewKgo(append(slices.Clip(opts), kgo.WithDecompressor(l), kgo.WithHooks(l))...)
	if err != nil {
		return nil, err
	}
	return &Consumer{Client: cl, large: large, opts: slices.Clip(opts)}, nil
}

// Opts returns the options that the consumer was given, without its own state, so that they can serve another client.
func (c *Consumer) Opts() []kgo.Opt { return c.opts }

// PollFetches is like that of kgo.Client.
func (c *Consumer) PollFetches(ctx context.Context) kgo.Fetches { return c.PollRecords(ctx, 0) }

// PollRecords is like that of kgo.Client.
func (c *Consumer) PollRecords(ctx context.Context, maxRecords int) kgo.Fetches {
	c.large.release(func() bool { return true })
	c.large.isPolling.Store(true)
	defer c.large.isPolling.Store(false)
	return c.large.explain(c.Client.PollRecords(ctx, maxRecords))
}
