package client

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Leader returns the broker that the client believes to lead a partition, or -1.
func (c *Client) Leader(p TopicPartition) int32 {
	leader, _, _ := c.kgo.PartitionLeader(p.Topic, p.Partition)
	return leader
}

// LeaderEpoch returns a partition's leader epoch in the client's last metadata response, or -1. It is safe for concurrent use.
func (c *Client) LeaderEpoch(topic string, partition int32) int32 {
	_, epoch, _ := c.kgo.PartitionLeader(topic, partition)
	return epoch
}

// HasOneBroker reports whether the cluster consisted of one broker in the client's last metadata response.
func (c *Client) HasOneBroker() bool { return len(c.kgo.DiscoveredBrokers()) == 1 }

// LastStableOffsets lists the last stable offsets of exactly the given partitions, whereas kadm lists whole topics. Partitions whose
// request failed are missing from the result. If leader is not negative, only that broker is tried, which saves a Metadata request.
func LastStableOffsets(ctx context.Context, cl *kgo.Client, leader int32, partitions []TopicPartition) map[TopicPartition]int64 {
	const readCommitted = 1
	return listLatest(ctx, cl, leader, partitions, readCommitted)
}

// HighWatermarks is like LastStableOffsets, but includes open transactions.
func HighWatermarks(ctx context.Context, cl *kgo.Client, leader int32, partitions []TopicPartition) map[TopicPartition]int64 {
	const readUncommitted = 0
	return listLatest(ctx, cl, leader, partitions, readUncommitted)
}

func listLatest(ctx context.Context, cl *kgo.Client, leader int32, partitions []TopicPartition, isolation int8) map[TopicPartition]int64 {
	const latest = -1
	byTopic := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, p := range partitions {
		rp := kmsg.NewListOffsetsRequestTopicPartition()
		rp.Partition, rp.Timestamp = p.Partition, latest
		byTopic[p.Topic] = append(byTopic[p.Topic], rp)
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation
	for topic, list := range byTopic {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: list})
	}
	var shards []kgo.ResponseShard
	if leader < 0 {
		shards = cl.RequestSharded(ctx, req)
	} else {
		resp, err := cl.Broker(int(leader)).Request(ctx, req)
		shards = []kgo.ResponseShard{{Resp: resp, Err: err}}
	}
	offsets := map[TopicPartition]int64{}
	for _, shard := range shards {
		if shard.Err != nil {
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					offsets[TopicPartition{t.Topic, p.Partition}] = p.Offset
				}
			}
		}
	}
	return offsets
}
