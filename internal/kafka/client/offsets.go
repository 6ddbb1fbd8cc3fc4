package client

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
)

// Committed fetches the group's committed offsets, waiting for pending transactional commits (RequireStable).
// Partitions without a commit have offset -1.
func Committed(
	ctx context.Context, cl *kgo.Client, catalog *Catalog, group string, parts map[string][]int32,
) (map[string]map[int32]checkpoint.Offset, error) {
	return fetchCommitted(ctx, cl, catalog, group, parts, true)
}

// CommittedSoFar is like Committed but ignores open transactions instead of waiting for them.
func CommittedSoFar(
	ctx context.Context, cl *kgo.Client, catalog *Catalog, group string, parts map[string][]int32,
) (map[string]map[int32]checkpoint.Offset, error) {
	return fetchCommitted(ctx, cl, catalog, group, parts, false)
}

func fetchCommitted(
	ctx context.Context, cl *kgo.Client, catalog *Catalog, group string, parts map[string][]int32, stable bool,
) (map[string]map[int32]checkpoint.Offset, error) {
	got := map[string]map[int32]checkpoint.Offset{}
	for topic := range parts {
		got[topic] = map[int32]checkpoint.Offset{}
	}
	var partitionErr error
	err := eachCommitted(ctx, cl, catalog, group, parts, stable, func(p TopicPartition, o checkpoint.Offset, err error) {
		got[p.Topic][p.Partition] = o
		partitionErr = cmp.Or(partitionErr, err)
	})
	if err := cmp.Or(err, partitionErr); err != nil {
		return nil, err
	}
	return got, nil
}

// eachCommitted calls f with the outcome for each partition, unless the whole request fails.
func eachCommitted(
	ctx context.Context, cl *kgo.Client, catalog *Catalog, group string, parts map[string][]int32, stable bool,
	f func(TopicPartition, checkpoint.Offset, error),
) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.RequireStable = stable
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	for topic, ps := range parts {
		t := kmsg.NewOffsetFetchRequestGroupTopic()
		t.Topic, t.TopicID, t.Partitions = topic, catalog.ID(topic), ps
		g.Topics = append(g.Topics, t)
	}
	req.Groups = append(req.Groups, g)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return fmt.Errorf("cannot fetch the committed offsets of consumer group %s: %w", group, err)
	}
	got := map[TopicPartition]kmsg.OffsetFetchResponseGroupTopicPartition{}
	for _, g := range resp.Groups {
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
			return fmt.Errorf("cannot fetch the committed offsets of consumer group %s: %w", group, err)
		}
		for _, t := range g.Topics {
			name := catalog.Name(t.Topic, t.TopicID)
			for _, p := range t.Partitions {
				got[Partition(name, p.Partition)] = p
			}
		}
	}
	each(parts, func(p TopicPartition) {
		fetched, ok := got[p]
		if !ok {
			f(p, checkpoint.Offset{}, fmt.Errorf("consumer group %s: OffsetFetch response omits %v", group, p))
			return
		}
		o, err := committed(p.Topic, fetched)
		if err != nil {
			err = fmt.Errorf("consumer group %s, %v: cannot read the committed offset: %w", group, p, err)
		}
		f(p, o, err)
	})
	return nil
}

func committed(topic string, p kmsg.OffsetFetchResponseGroupTopicPartition) (checkpoint.Offset, error) {
	o := checkpoint.Offset{Topic: topic, Partition: p.Partition, Offset: p.Offset, Epoch: p.LeaderEpoch, Meta: checkpoint.NoMeta}
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return o, err
	}
	if p.Offset < 0 || p.Metadata == nil {
		return o, nil
	}
	var err error
	o.Meta, err = checkpoint.DecodeMeta(*p.Metadata)
	return o, err
}
