package client

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Parted asks whether partitions still hold what was read of them. A log that lost its tail, as in an unclean election,
// and grew again has other records behind the same offsets; only the epochs of its leaders tell (KIP-320). read says
// how far partitions were read, with the epoch of the last record; those without one cannot be asked for. Parted
// returns those whose logs part before that, with the offset at which they do and the epoch before it, or -1 if the
// brokers cannot say.
func Parted(ctx context.Context, admin *kadm.Client, read kadm.Offsets) (kadm.Offsets, error) {
	req := kadm.OffsetForLeaderEpochRequest{}
	read.Each(func(o kadm.Offset) {
		if o.At > 0 && o.LeaderEpoch >= 0 {
			req.Add(o.Topic, o.Partition, o.LeaderEpoch)
		}
	})
	parted := kadm.Offsets{}
	if len(req) == 0 {
		return parted, nil
	}
	resp, err := admin.OffsetForLeaderEpoch(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("cannot ask whether logs are still what was read: %w", err)
	}
	for topic, ps := range req {
		for p := range ps {
			end, ok := resp[topic][p]
			if !ok || end.Err != nil {
				return nil, fmt.Errorf("topic %s, partition %d: cannot ask whether the log is still what was read: %w",
					topic, p, cmp.Or(end.Err, error(kerr.UnknownTopicOrPartition)))
			}
			if o, _ := read.Lookup(topic, p); end.EndOffset < o.At {
				parted.AddOffset(topic, p, end.EndOffset, end.LeaderEpoch)
			}
		}
	}
	return parted, nil
}
