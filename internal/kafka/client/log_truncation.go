package client

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// FindTruncated detects log truncation, as after an unclean leader election, by comparing leader epochs (KIP-320). read
// holds the consumed offsets with the epoch of the last record; partitions without an epoch are skipped. For each log
// that diverges before the consumed offset, the result has the divergence offset and the preceding epoch, or -1 if
// unknown. On brokers without OffsetForLeaderEpoch, the result is empty.
func FindTruncated(ctx context.Context, admin *kadm.Client, read kadm.Offsets) (kadm.Offsets, error) {
	truncated, err := compareEpochs(ctx, admin, read)
	if IsUnsupported(err) {
		return kadm.Offsets{}, nil
	}
	return truncated, err
}

func compareEpochs(ctx context.Context, admin *kadm.Client, read kadm.Offsets) (kadm.Offsets, error) {
	req := kadm.OffsetForLeaderEpochRequest{}
	read.Each(func(o kadm.Offset) {
		if hasEpoch(o) {
			req.Add(o.Topic, o.Partition, o.LeaderEpoch)
		}
	})
	truncated := kadm.Offsets{}
	if len(req) == 0 {
		return truncated, nil
	}
	resp, err := admin.OffsetForLeaderEpoch(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("cannot check for log truncation: %w", err)
	}
	for topic, ps := range req {
		for p := range ps {
			at, err := divergence(read[topic][p], resp, nil)
			if err != nil {
				return nil, err
			}
			if at != nil {
				truncated.Add(*at)
			}
		}
	}
	return truncated, nil
}

func hasEpoch(read kadm.Offset) bool { return read.At > 0 && read.LeaderEpoch >= 0 }

// divergence returns where a log diverges before a consumed offset, or nil. requestErr explains a partition that resp lacks.
func divergence(read kadm.Offset, resp kadm.OffsetsForLeaderEpochs, requestErr error) (*kadm.Offset, error) {
	end, ok := resp[read.Topic][read.Partition]
	if !ok || end.Err != nil {
		return nil, fmt.Errorf("topic %s, partition %d: cannot check for log truncation: %w",
			read.Topic, read.Partition, cmp.Or(end.Err, requestErr, error(kerr.UnknownTopicOrPartition)))
	}
	if end.EndOffset >= read.At {
		return nil, nil
	}
	return &kadm.Offset{Topic: read.Topic, Partition: read.Partition, At: end.EndOffset, LeaderEpoch: end.LeaderEpoch}, nil
}
