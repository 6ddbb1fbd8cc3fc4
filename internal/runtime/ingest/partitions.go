package ingest

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
)

type partitionCountKey struct{}

// MarkPartition notes in r that it belongs in the given partition of a topic with count partitions, unless it is rejected.
func MarkPartition(r *kgo.Record, partition, count int32) {
	if markedCause(r) != nil {
		return
	}
	r.Partition, r.Context = partition, context.WithValue(context.Background(), partitionCountKey{}, count)
}

// markedCount returns the count that was passed to MarkPartition, if it was called.
func markedCount(r *kgo.Record) (count int32, ok bool) {
	if r.Context != nil {
		count, ok = r.Context.Value(partitionCountKey{}).(int32)
	}
	return count, ok
}

// checkPartition returns a permanent error if a record was marked for another partition count than its topic has. No error policy
// applies, because all records of the topic are affected.
func (c *Cluster) checkPartition(ctx context.Context, r *kgo.Record) error {
	count, ok := markedCount(r)
	switch {
	case !ok:
		return nil
	case r.Partition < 0 || r.Partition >= count:
		return permanent(fmt.Errorf("the source chose partition %d of %d for %s", r.Partition, count, c.cfg.Terms.Record(r)))
	case c.partitionCounts[r.Topic] == count:
		return nil
	}
	return c.confirmPartitionCount(ctx, r.Topic, count)
}

// confirmPartitionCount reads the count again until it matches, because the brokers learn of added partitions one by one.
func (c *Cluster) confirmPartitionCount(ctx context.Context, topic string, want int32) error {
	for range creationDelay / metadataAge {
		topics, err := c.admin.ListTopics(ctx, topic)
		if err == nil {
			err = topics.Error()
		}
		if err != nil {
			return fmt.Errorf("look up topic %s: %w", topic, err)
		}
		if c.partitionCounts[topic] = int32(len(topics[topic].Partitions)); c.partitionCounts[topic] == want {
			return nil
		}
		if err := sleep.For(ctx, metadataAge); err != nil {
			return err
		}
	}
	return permanent(fmt.Errorf("topic %s has %d partitions, but the source keeps the partition numbers of an input with %d; give both the "+
		"same number: add partitions, or copy to a new topic", topic, c.partitionCounts[topic], want))
}

// partitioner hashes keys as the Java client does, unless the source has chosen the partition. It keeps positions in partition 0 however
// many partitions their topic has.
type partitioner struct{ positionTopic string }

// ForTopic implements kgo.Partitioner.
func (p partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	if topic == p.positionTopic {
		return kgo.ManualPartitioner().ForTopic(topic)
	}
	return markedOrHashed{kgo.StickyKeyPartitioner(nil).ForTopic(topic)}
}

type markedOrHashed struct{ hashed kgo.TopicPartitioner }

// RequiresConsistency implements kgo.TopicPartitioner.
func (p markedOrHashed) RequiresConsistency(r *kgo.Record) bool {
	_, marked := markedCount(r)
	return marked || p.hashed.RequiresConsistency(r)
}

// Partition implements kgo.TopicPartitioner. If the producer does not know the partition yet, the batch fails and gets a new producer.
func (p markedOrHashed) Partition(r *kgo.Record, n int) int {
	if _, marked := markedCount(r); marked {
		return int(r.Partition)
	}
	return p.hashed.Partition(r, n)
}

// OnNewBatch implements kgo.TopicPartitionerOnNewBatch, with which records without a key move to another partition.
func (p markedOrHashed) OnNewBatch() { p.hashed.(kgo.TopicPartitionerOnNewBatch).OnNewBatch() }
