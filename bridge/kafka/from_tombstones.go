package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/stalekeys"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/runtime/ingest"
	"github.com/weirstream/weir/stream"
)

// maxLoggedKeys is the number of absent keys that one check logs.
const maxLoggedKeys = 10_000

// checkTombstones returns a permanent error if the copy has a row whose tombstone has expired before the source could read it. Compaction
// leaves no trace of that but a missing offset, and a key without any record.
func (s *source) checkTombstones(ctx context.Context) error {
	// Each client writes to its codecs, so those of the user's options cannot be shared.
	opts := append(slices.Clone(s.client.Opts()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	overdue, err := s.overdue(ctx)
	if err != nil {
		return err
	}
	missing, err := topicio.FindMissing(ctx, opts, overdue)
	if missing == nil {
		return err
	}
	log := stream.IngestLogger(ctx)
	absent, err := s.countAbsentKeys(ctx, opts)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		log.Warn("tombstones of the other topic may have expired unread; to have that checked, grant the Read ACL on the copy", "topic", s.topic)
		return nil
	}
	if err != nil || absent == 0 {
		return err
	}
	return stream.Permanent(fmt.Errorf("compaction has removed offset %d of partition %d before it was copied, and topic %s has %d rows "+
		"whose keys the other topic has lost%s", missing.Offset, missing.Partition, s.topic, absent, remedy.List(
		"write a tombstone for each of those keys to the copy; a start with the log level debug lists them",
		"if those rows may stay, add kafka.SkipGaps()",
	)))
}

// overdue returns the unread offsets before the first record that is younger than delete.retention.ms. It returns none unless the topic is
// known to lose keys only through tombstones.
func (s *source) overdue(ctx context.Context) (topicio.Ranges, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	admin, configs := kadm.NewClient(s.client.Client), map[string]string{}
	described, _ := admin.DescribeTopicConfigs(ctx, s.otherTopic) // the other cluster may deny that, or not support it
	for _, resource := range described {
		for _, c := range resource.Configs {
			configs[c.Key] = c.MaybeValue()
		}
	}
	cutoff := time.Now().Add(-client.ParseDeleteRetention(configs["delete.retention.ms"])).UnixMilli()
	if configs["cleanup.policy"] != "compact" || cutoff <= 0 {
		return nil, nil
	}
	recent, err := admin.ListOffsetsAfterMilli(ctx, cutoff, s.otherTopic) // the end offset if there is no such record
	if err = errors.Join(err, recent.Error()); err != nil {
		return nil, err
	}
	overdue := topicio.Ranges{}
	for p, at := range s.read.Partitions {
		if at.Offset > 0 { // otherwise the partition has given no rows
			overdue[client.Partition(s.otherTopic, int32(p))] = topicio.Range{From: at.Offset, To: recent[s.otherTopic][int32(p)].Offset}
		}
	}
	return overdue, nil
}

func (s *source) countAbsentKeys(ctx context.Context, opts []kgo.Opt) (absent int, _ error) {
	host, log := ingest.HostOf(ctx), stream.IngestLogger(ctx)
	end, err := host.Mark(ctx, s.topic)
	if err != nil {
		return 0, err
	}
	copied, _, err := host.History(ctx, s.topic, end)
	if err != nil {
		return 0, err
	}
	logs, err := topicio.Bounds(ctx, s.client.Client, topicio.LastStable, s.otherTopic)
	if err != nil {
		return 0, err
	}
	log.Info("comparing the keys of the copy with those of the other topic, because unread tombstones may have expired", "topic", s.topic)
	err = stalekeys.Finder{Dir: ingest.StateDir(ctx)}.Find(ctx, copied(ctx), topicio.Scan(ctx, opts, logs), func(key string) error {
		if absent++; absent <= maxLoggedKeys {
			log.Debug("a copied row has been deleted from the other topic", "topic", s.topic, "key", key)
		}
		return nil
	})
	return absent, err
}
