package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// PartitionCounts returns the current partition counts of topics, bypassing the metadata cache. It omits topics that were
// deleted or recreated. It is safe for concurrent use.
func (c *Client) PartitionCounts(ctx context.Context, topics []string) (map[string]int32, error) {
	request := func(to kmsg.Requestor) (*kmsg.MetadataResponse, error) {
		req := kmsg.NewPtrMetadataRequest()
		for _, name := range topics {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
		return req.RequestWith(ctx, to)
	}
	// A commit needs the group coordinator anyway. An arbitrary broker could be one that hangs.
	resp, err := request(c.kgo.Broker(int(c.beat.coordinator.Load())))
	if err != nil {
		resp, err = request(c.kgo)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot fetch the partition counts of topics %v: %w", topics, err)
	}
	counts := make(map[string]int32, len(topics))
	for _, t := range resp.Topics {
		switch err := kerr.ErrorForCode(t.ErrorCode); {
		case t.Topic == nil, errors.Is(err, kerr.UnknownTopicOrPartition):
		case err != nil:
			return nil, fmt.Errorf("cannot fetch the partition count of topic %s: %w", *t.Topic, err)
		case !Recreated(c.cfg.Catalog.ID(*t.Topic), t.TopicID):
			counts[*t.Topic] = int32(len(t.Partitions))
		}
	}
	return counts, nil
}
