package topicio

import (
	"context"
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// A MissingOffset is an offset within a log whose record compaction has removed.
type MissingOffset struct {
	client.TopicPartition
	Offset int64
}

// FindMissing returns the first missing offset in one of the ranges, or nil if all are complete. Transaction markers and aborted
// records count as present, although [Scan] skips them. No range may end beyond its log.
func FindMissing(ctx context.Context, opts []kgo.Opt, ranges Ranges) (*MissingOffset, error) {
	if ranges.IsEmpty() {
		return nil, nil
	}
	consumer, err := newConsumer(kgo.ReadUncommitted(), opts)
	if err != nil {
		return nil, err
	}
	defer consumer.Close()
	left := maps.Clone(ranges)
	for record, err := range scanLog(ctx, consumer, ranges) {
		if err != nil {
			return nil, err
		}
		p := client.Partition(record.Topic, record.Partition)
		if record.Offset != left[p].From {
			return &MissingOffset{p, left[p].From}, nil
		}
		left[p] = Range{record.Offset + 1, left[p].To}
	}
	return nil, nil
}
