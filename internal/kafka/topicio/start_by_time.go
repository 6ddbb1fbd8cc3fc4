package topicio

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// A TimedStart is a broker's answer to the question where a partition has its first record from a time on.
type TimedStart struct {
	client.TopicPartition
	Range        // from the listed offset to the last stable one
	Millis int64 // the time
}

// SkipOlder corrects listed starts. For each, it calls found with the offset that leaves out all committed records before the first one
// whose timestamp is at least Millis. Each partition may have only one start.
//
// Brokers also answer with the offset of a transaction marker, which has the time of its commit, or of an aborted record. If the producer
// sets older timestamps, as every job does that has lag, any number of older records can follow. Only reading them finds their end.
func SkipOlder(ctx context.Context, opts []kgo.Opt, starts []TimedStart, found func(start TimedStart, offset int64)) error {
	ranges, pending := Ranges{}, map[client.TopicPartition]TimedStart{}
	for _, s := range starts {
		if s.From >= s.To {
			found(s, s.From)
			continue
		}
		ranges[s.TopicPartition], pending[s.TopicPartition] = s.Range, s
	}
	if len(ranges) == 0 {
		return nil
	}
	consumer, err := NewConsumer(opts...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	afterOlder := map[client.TopicPartition]int64{}
	isRecent := func(r *kgo.Record) bool {
		return !r.Attrs.IsControl() && r.Timestamp.UnixMilli() >= pending[client.Partition(r.Topic, r.Partition)].Millis
	}
	for r, err := range scanLogUntil(ctx, consumer, ranges, isRecent) {
		if err != nil {
			return err
		}
		s := pending[client.Partition(r.Topic, r.Partition)]
		if !r.Attrs.IsControl() && !isRecent(r) {
			afterOlder[s.TopicPartition] = r.Offset + 1
		}
		if isRecent(r) || r.Offset >= s.To-1 {
			found(s, max(s.From, afterOlder[s.TopicPartition]))
		}
	}
	return nil
}
