package topics

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// scanTimeout bounds hasUnprocessed.
const scanTimeout = 10 * time.Second

// hasUnprocessed reports whether a repartition topic has data records after the committed offsets.
func (k *Manager) hasUnprocessed(ctx context.Context, topic string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	offsets, err := k.Admin.FetchOffsets(ctx, k.Plan.App)
	if err != nil {
		return false, err
	}
	committed := func(p client.TopicPartition) int64 { return offsets[p.Topic][p.Partition].At }
	found, err := FindUnprocessed(ctx, k.Client, k.Inventory.Options, committed, topic)
	return found != nil, err
}

// FindUnprocessed returns a data record of some internal topics that is at or after its committed offset, or nil. That offset is 0 or
// negative for a partition whose reader has never started.
func FindUnprocessed(
	ctx context.Context, cl *kgo.Client, opts []kgo.Opt, committed func(client.TopicPartition) int64, topics ...string,
) (*kgo.Record, error) {
	unread, err := topicio.Bounds(ctx, cl, topicio.LastStable, topics...)
	if err != nil {
		return nil, err
	}
	for p, r := range unread {
		unread[p] = topicio.Range{From: max(r.From, committed(p)), To: r.To}
	}
	for r, err := range topicio.Scan(ctx, opts, unread) {
		if err != nil || !flow.IsWatermarkRecord(r.Headers) {
			return r, err
		}
	}
	return nil, nil
}
