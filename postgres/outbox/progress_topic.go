package outbox

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/fetchwakeup"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// The progress topic is a compacted topic to which each relay transaction writes its batch number. Unlike a committed
// offset, which expires a week after its group empties, the last number is kept forever.

const (
	cleanupPolicy = "cleanup.policy"
	segmentBytes  = "segment.bytes"
)

func progressRecord(id identity, number int64) *kgo.Record {
	return &kgo.Record{Topic: id.kafkaName(), Key: []byte(id.key), Value: strconv.AppendInt(nil, number, 10)}
}

// progressTopicError describes a failed operation on a progress topic.
func progressTopicError(operation, topic string, err error) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Errorf("cannot %s the progress topic %s; the relay needs the Read and Write ACLs on it, and Create unless it exists: %w",
			operation, topic, err)
	}
	return fmt.Errorf("cannot %s the progress topic %s: %w", operation, topic, err)
}

// ensureProgressTopic creates the topic unless it exists, and waits until it has a leader. It looks the topic up first,
// because brokers check ACLs and policies even for a topic that exists.
func (c *cluster) ensureProgressTopic(ctx context.Context, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	id, err := c.lookUp(ctx, topic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		if err := c.createProgressTopic(ctx, topic); err != nil {
			return progressTopicError("create", topic, err)
		}
	}
	for kerr.IsRetriable(err) && sleep.For(ctx, metadataAge) == nil {
		id, err = c.lookUp(ctx, topic)
	}
	if err != nil {
		return progressTopicError("look up", topic, err)
	}
	if c.isReadDenied(ctx, topic, id) {
		return progressTopicError("read", topic, kerr.TopicAuthorizationFailed)
	}
	c.warnIfExpiring(ctx, topic)
	return nil
}

// lookUp returns the ID of a topic that exists and has a leader. It never triggers automatic topic creation.
func (c *cluster) lookUp(ctx context.Context, topic string) (id [16]byte, err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return id, err
	}
	if len(resp.Topics) != 1 {
		return id, kerr.UnknownTopicOrPartition
	}
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil {
		return id, err
	}
	for _, p := range resp.Topics[0].Partitions {
		if p.Partition == 0 && p.Leader >= 0 {
			return resp.Topics[0].TopicID, nil
		}
	}
	return id, kerr.LeaderNotAvailable
}

// isReadDenied reports whether the Read ACL is missing, which would otherwise go unnoticed until the first restart or
// failover. Any broker can tell, because brokers authorize a fetch before they check leadership.
func (c *cluster) isReadDenied(ctx context.Context, topic string, id [16]byte) bool {
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.SessionEpoch = 1, -1 // no fetch session
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}},
	}
	resp, err := req.RequestWith(ctx, c.client)
	return err == nil && len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 &&
		resp.Topics[0].Partitions[0].ErrorCode == kerr.TopicAuthorizationFailed.Code
}

// createProgressTopic asks for small segments, so that compaction keeps the topic small. Hosted services may refuse that
// config, and the relay works without it. The user's overrides are never dropped.
func (c *cluster) createProgressTopic(ctx context.Context, topic string) error {
	required := map[string]*string{cleanupPolicy: new("compact")}
	for key, value := range c.cfg.InternalTopicConfig {
		required[key] = &value
	}
	preferred := map[string]*string{segmentBytes: new(strconv.Itoa(1 << 20))}
	maps.Copy(preferred, required)
	create := func(configs map[string]*string) error {
		resp, err := c.admin.CreateTopic(ctx, 1, int16(c.cfg.Replication), configs, topic)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return client.WithMessage(err, resp.ErrMessage)
	}
	err := create(preferred)
	if client.IsConfigRejected(err) && len(required) < len(preferred) {
		return create(required)
	}
	return err
}

// warnIfExpiring warns about an existing topic whose retention can delete the last batch number. It does nothing if the
// topic's configs cannot be read.
func (c *cluster) warnIfExpiring(ctx context.Context, topic string) {
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	configs, _ := c.topicConfig(ctx, topic)
	if policy, ok := configs[cleanupPolicy]; ok && policy != "compact" && configs["retention.ms"] != "-1" {
		c.warn("the progress topic expires records, so a relay that stays down for longer than its retention can publish one "+
			"batch twice; set cleanup.policy=compact", "topic", topic, cleanupPolicy, policy)
	}
}

// lastPublished returns the number of the identity's last published batch, 0 before the first. Its previous producer must
// have been fenced.
func (c *cluster) lastPublished(ctx context.Context, id identity) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	topic := id.kafkaName()
	start, end, err := c.offsets(ctx, topic)
	if err != nil {
		return 0, progressTopicError("list the offsets of", topic, err)
	}
	// The last one is close to the end, unless many transactions were aborted.
	for back := int64(100); ; back *= 100 {
		from := max(start, end-back)
		number, err := c.readProgress(ctx, id, from, end)
		if err != nil {
			return 0, progressTopicError("read", topic, err)
		}
		if number > 0 || from == start {
			return number, nil
		}
	}
}

// offsets returns the log start offset and the high watermark of a topic's first partition.
func (c *cluster) offsets(ctx context.Context, topic string) (start, end int64, err error) {
	starts, err := c.admin.ListStartOffsets(ctx, topic)
	if err != nil {
		return 0, 0, err
	}
	ends, err := c.admin.ListEndOffsets(ctx, topic)
	if err := errors.Join(err, starts.Error(), ends.Error()); err != nil {
		return 0, 0, err
	}
	first, hasStart := starts.Lookup(topic, 0)
	last, hasEnd := ends.Lookup(topic, 0)
	if !hasStart || !hasEnd {
		return 0, 0, kerr.UnknownTopicOrPartition
	}
	return first.Offset, last.Offset, nil
}

// readProgress returns the identity's last number between two offsets, 0 if there is none.
func (c *cluster) readProgress(ctx context.Context, id identity, from, end int64) (number int64, err error) {
	if from == end {
		return 0, nil
	}
	consumer, err := kgo.NewClient(append(clientOptions(c.cfg, kgo.MetadataMinAge(metadataAge)),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), fetchwakeup.Opt(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{id.kafkaName(): {0: kgo.NewOffset().At(from)}}))...)
	if err != nil {
		return 0, err
	}
	defer consumer.Close()
	for from < end {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, err
		}
		for _, r := range fetches.Records() {
			from = r.Offset + 1
			if r.Attrs.IsControl() || string(r.Key) != id.key {
				continue
			}
			if number, err = strconv.ParseInt(string(r.Value), 10, 64); err != nil {
				return 0, fmt.Errorf("the value at offset %d is not a batch number: %w", r.Offset, err)
			}
		}
	}
	return number, nil
}
