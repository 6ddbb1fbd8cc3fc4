package changelog

import (
	"context"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// Slots limits the number of restore consumers. A new consumer reads the metadata of whole topics, so a restore passes its consumer on
// to one that waits for the slot. A nil *Slots sets no limit.
type Slots struct {
	taken    chan struct{}
	handover chan *consumer // unbuffered, so that no consumer is kept without a restore
}

// NewSlots returns a limit of n consumers.
func NewSlots(n int) *Slots {
	return &Slots{taken: make(chan struct{}, n), handover: make(chan *consumer)}
}

// take waits for a slot. The caller must pass the consumer to release.
func (s *Slots) take(ctx context.Context) (_ *consumer, waited bool, _ error) {
	if s == nil {
		return &consumer{}, false, nil
	}
	select {
	case s.taken <- struct{}{}:
		return &consumer{}, false, nil
	default:
	}
	select {
	case s.taken <- struct{}{}:
		return &consumer{}, true, nil
	case c := <-s.handover:
		return c, true, nil
	case <-ctx.Done():
		return nil, true, ctx.Err()
	}
}

func (s *Slots) release(c *consumer) {
	if s == nil {
		c.close()
		return
	}
	select {
	case s.handover <- c:
	default:
		c.close()
		<-s.taken
	}
}

// A consumer is the Kafka client of a slot. franz-go reads metadata whenever a partition is added, but not for a seek. So the client is
// assigned whole topics, and the partitions that are not being replayed are paused.
type consumer struct {
	client     *client.Consumer // nil before the first seek and after close
	partitions map[string]int32 // number of assigned partitions, by topic
}

// seek starts to fetch the given partitions. The client must be closed first unless its previous replays were all completed, because
// franz-go ignores a seek until it has loaded its assignment.
func (c *consumer) seek(ctx context.Context, r *Restorer, from map[client.TopicPartition]int64) error {
	offsets, partitions := map[string]map[int32]kgo.EpochOffset{}, map[string][]int32{}
	for p, offset := range from {
		if p.Partition >= c.partitions[p.Topic] {
			return c.reopen(ctx, r, from)
		}
		if offsets[p.Topic] == nil {
			offsets[p.Topic] = map[int32]kgo.EpochOffset{}
		}
		offsets[p.Topic][p.Partition] = kgo.EpochOffset{Epoch: -1, Offset: offset}
		partitions[p.Topic] = append(partitions[p.Topic], p.Partition)
	}
	c.client.SetOffsets(offsets)
	c.client.ResumeFetchPartitions(partitions)
	return nil
}

// reopen replaces the client with one that fetches the given partitions. It keeps the earlier topics, as the tasks of several
// sub-topologies take turns.
func (c *consumer) reopen(ctx context.Context, r *Restorer, from map[client.TopicPartition]int64) (err error) {
	counts := map[string]int32{}
	maps.Copy(counts, c.partitions)
	c.close()
	for p := range from {
		topic, err := r.logs().Topic(ctx, p.Topic)
		if err != nil {
			return fmt.Errorf("cannot read the metadata of changelog %s: %w", p.Topic, err)
		}
		counts[p.Topic] = max(counts[p.Topic], int32(len(topic.Partitions)), p.Partition+1)
	}
	assigned, paused := map[string]map[int32]kgo.Offset{}, map[string][]int32{}
	for topic, count := range counts {
		assigned[topic] = map[int32]kgo.Offset{}
		for partition := range count {
			offset, isReplayed := from[client.Partition(topic, partition)]
			assigned[topic][partition] = kgo.NewOffset().At(offset)
			if !isReplayed {
				paused[topic] = append(paused[topic], partition)
			}
		}
	}
	if c.client, err = r.reader(); err != nil {
		return err
	}
	c.partitions = counts
	c.client.PauseFetchPartitions(paused)
	c.client.AddConsumePartitions(assigned)
	return nil
}

func (c *consumer) close() {
	if c.client != nil {
		c.client.Close()
	}
	*c = consumer{}
}
