package restore

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/client"
)

// offsetsByTime looks up the times that --sources gives for partitions of a topic. A partition without a later record gets its high
// watermark. It builds its own request, because kadm lists a whole topic for each time.
func (r *restore) offsetsByTime(ctx context.Context, topic string, highWatermarks []int64) (map[int32]int64, error) {
	var wanted []kmsg.ListOffsetsRequestTopicPartition
	for number := range int32(len(highWatermarks)) {
		if at, ok := r.given[client.Partition(topic, number)]; ok && at.kind == atTime {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = number, at.time.UnixMilli()
			wanted = append(wanted, p)
		}
	}
	if len(wanted) == 0 {
		return nil, nil
	}
	found := map[int32]int64{}
	err := r.retry(ctx, func() error {
		req := kmsg.NewPtrListOffsetsRequest()
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: wanted}}
		resp, err := req.RequestWith(ctx, r.client)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return fmt.Errorf("partition %d: %w", p.Partition, err)
				}
				found[p.Partition] = p.Offset
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("cannot look up offsets of topic %s by time: %w", topic, err)
	}
	for _, p := range wanted {
		if offset, ok := found[p.Partition]; !ok {
			return nil, fmt.Errorf("the brokers list no offsets of topic %s, partition %d; try again", topic, p.Partition)
		} else if offset < 0 {
			found[p.Partition] = highWatermarks[p.Partition]
		}
	}
	return found, nil
}
