package client

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/sys/coalesce"
)

// SharedCommits fetches and validates the committed offsets of a consumer group for many goroutines, like [SharedOffsets].
type SharedCommits struct {
	Client  *kgo.Client
	Catalog *Catalog
	Group   string
	Log     *slog.Logger

	stable      coalesce.Group[TopicPartition, checkpoint.Offset]
	divergences coalesce.Group[kadm.Offset, *kadm.Offset]
}

// Stable is like [Committed]. An open transaction fails only the callers whose offsets it contains.
func (s *SharedCommits) Stable(ctx context.Context, partitions ...TopicPartition) ([]checkpoint.Offset, error) {
	return s.stable.Do(ctx, func(ctx context.Context, all []TopicPartition, deliver func(TopicPartition, checkpoint.Offset, error)) error {
		return eachCommitted(ctx, s.Client, s.Catalog, s.Group, byTopic(all), true, deliver)
	}, partitions...)
}

// FindTruncated is like the function FindTruncated, but warns once if the brokers lack OffsetForLeaderEpoch.
func (s *SharedCommits) FindTruncated(ctx context.Context, read kadm.Offsets) (kadm.Offsets, error) {
	checkable := slices.DeleteFunc(read.Sorted(), func(o kadm.Offset) bool { return !hasEpoch(o) })
	found, err := s.divergences.Do(ctx, s.findDivergences, checkable...)
	truncated := kadm.Offsets{}
	for _, o := range found {
		if o != nil {
			truncated.Add(*o)
		}
	}
	if s.Catalog.WarnIfUnsupported(s.Log, kmsg.OffsetForLeaderEpoch, err) {
		return truncated, nil
	}
	return truncated, err
}

func (s *SharedCommits) findDivergences(ctx context.Context, read []kadm.Offset, deliver func(kadm.Offset, *kadm.Offset, error)) error {
	var repeated []kadm.Offset // a request can name only one epoch per partition
	offsets := map[TopicPartition]kadm.Offset{}
	for _, o := range read {
		p := Partition(o.Topic, o.Partition)
		if earlier, ok := offsets[p]; ok {
			repeated = append(repeated, earlier)
		}
		offsets[p] = o
	}
	partitions := slices.Collect(maps.Keys(offsets))
	cached, err := s.Client.RequestCachedMetadata(ctx, metadataRequest(partitions), 0)
	if err != nil {
		return fmt.Errorf("cannot check for log truncation: %w", err)
	}
	eachLeader(cached, partitions, func(_ int32, led []TopicPartition) {
		req := kadm.OffsetForLeaderEpochRequest{}
		for _, p := range led {
			req.Add(p.Topic, p.Partition, offsets[p].LeaderEpoch)
		}
		resp, requestErr := kadm.NewClient(s.Client).OffsetForLeaderEpoch(ctx, req)
		for _, p := range led {
			at, err := divergence(offsets[p], resp, requestErr)
			deliver(offsets[p], at, err)
		}
	})
	if len(repeated) > 0 {
		return s.findDivergences(ctx, repeated, deliver)
	}
	return nil
}
