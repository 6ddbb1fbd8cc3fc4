package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicname"
	"github.com/weirstream/weir/internal/sys/sleep"
)

const (
	// creationDelay is how long a topic must stay unknown to count as missing, because brokers learn of a new topic one by one.
	creationDelay = 2 * time.Second
	// maxAwaited bounds Cluster.awaited.
	maxAwaited = 10_000
	// clockSkewMs widens the timestamp limits, so that the broker's clock decides in doubtful cases.
	clockSkewMs = 60_000
)

var (
	errLimitsChanged = errors.New("the configuration of a topic has changed, so the Kafka producer must be recreated with the new limits")
)

// destination returns the limits of a topic that is known to exist, or nil. It is safe for concurrent use.
func (c *Cluster) destination(topic string) *flow.Topic {
	t, _ := c.destinations.Load(topic)
	known, _ := t.(*flow.Topic)
	return known
}

// batchLimit returns the largest record batch that may be sent to a topic. It is safe for concurrent use.
func (c *Cluster) batchLimit(topic string) int32 {
	if t := c.destination(topic); t != nil {
		return t.MaxBytes
	}
	return c.limits(topic, nil).MaxBytes
}

// limits combines a topic's configs, which may be unknown, with the client's size limit.
func (c *Cluster) limits(topic string, configs map[string]string) *flow.Topic {
	t := &flow.Topic{Name: topic, MaxBytes: c.userLimit(topic), Limits: flow.Unlimited}
	for key, value := range configs {
		t.Read(key, value)
	}
	t.Narrow(-clockSkewMs)
	t.ClientLimited = true
	if own, _ := strconv.ParseInt(configs["max.message.bytes"], 10, 32); own > 0 && int32(own) <= t.MaxBytes {
		t.MaxBytes, t.ClientLimited = max(int32(own), minBatchBytes), false
	} else if own <= 0 && t.MaxBytes == noLimit {
		t.MaxBytes = defaultBatchBytes
	}
	return t
}

// describe reads the limits of a topic that exists.
func (c *Cluster) describe(ctx context.Context, topic string) (*flow.Topic, error) {
	configs, err := c.topicConfig(ctx, topic)
	if err != nil && (ctx.Err() != nil || client.IsTransient(err)) {
		return nil, fmt.Errorf("read the configuration of topic %s: %w", topic, err)
	}
	t := c.limits(topic, configs)
	if err != nil {
		c.warn("cannot read max.message.bytes of a topic; if it is not Kafka's default, grant DescribeConfigs or set the client's batch size "+
			"limit to the topic's max.message.bytes", "topic", topic, "assumed_bytes", t.MaxBytes, "error", err)
	}
	return t, nil
}

// confirmLimits returns an error if a topic's limits differ from the cached ones, which the producer cannot change.
func (c *Cluster) confirmLimits(ctx context.Context, cached *flow.Topic) error {
	current, err := c.describe(ctx, cached.Name)
	if err == nil && *current != *cached {
		return fmt.Errorf("%s: %w", cached.Name, errLimitsChanged)
	}
	return err
}

// loadDestinations caches the limits of the records' topics. For each topic that cannot be written, it returns the cause.
func (c *Cluster) loadDestinations(ctx context.Context, records []*kgo.Record) (unusable map[string]error, err error) {
	unusable = map[string]error{}
	var unknown []string
	for i, r := range records {
		if i > 0 && r.Topic == records[i-1].Topic || c.destination(r.Topic) != nil || unusable[r.Topic] != nil {
			continue
		}
		if unusable[r.Topic] = kerr.InvalidTopicException; topicname.IsValid(r.Topic) {
			unusable[r.Topic], unknown = kerr.UnknownTopicOrPartition, append(unknown, r.Topic)
		}
	}
	for deadline := time.Now().Add(creationDelay); len(unknown) > 0; {
		if err := c.lookUpDestinations(ctx, unknown, unusable); err != nil {
			return nil, err
		}
		unknown = slices.DeleteFunc(unknown, func(topic string) bool { return !kerr.IsRetriable(unusable[topic]) || c.awaited[topic] })
		if len(unknown) == 0 || time.Now().After(deadline) {
			break
		}
		if err := sleep.For(ctx, metadataAge); err != nil {
			return nil, err
		}
	}
	if len(c.awaited) > maxAwaited {
		clear(c.awaited)
	}
	for _, topic := range unknown {
		c.awaited[topic] = true
	}
	return unusable, nil
}

// lookUpDestinations updates the topics' entries in unusable. It moves those that exist to the cache.
func (c *Cluster) lookUpDestinations(ctx context.Context, topics []string, unusable map[string]error) error {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation, _ = c.client.OptValue(kgo.AllowAutoTopicCreation).(bool)
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return fmt.Errorf("look up topic %s: %w", topics[0], err)
	}
	for _, found := range resp.Topics {
		if found.Topic == nil {
			continue
		}
		if found.ErrorCode != 0 {
			unusable[*found.Topic] = kerr.ErrorForCode(found.ErrorCode)
			continue
		}
		t, err := c.describe(ctx, *found.Topic)
		if err != nil {
			return err
		}
		c.destinations.Store(t.Name, t)
		delete(unusable, t.Name)
	}
	return nil
}

// checkDeadLetterTopic returns an error if the policy names a topic that cannot be written.
func (c *Cluster) checkDeadLetterTopic(ctx context.Context) error {
	if c.cfg.Policy.Action != flow.DeadLetter {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	unusable, err := c.loadDestinations(ctx, []*kgo.Record{{Topic: c.cfg.Policy.Topic}})
	for _, cause := range unusable {
		if err = fmt.Errorf("cannot use the dead-letter topic %s: %w%s", c.cfg.Policy.Topic, cause, c.cfg.remedy(cause)); isNoTopic(cause) {
			return permanent(err)
		}
	}
	return err
}

// keepDeadLetters keeps open dead letters from expiring, unless their topic has a retention of its own.
func (c *Cluster) keepDeadLetters(ctx context.Context, isFirstStart bool) error {
	if c.cfg.Policy.Action != flow.DeadLetter {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	topic := client.LastingTopic{Name: c.cfg.Policy.Topic, Admin: c.admin, IsFirstStart: func() (bool, error) { return isFirstStart, nil }}
	_, risk, err := topic.Keep(ctx)
	switch {
	case risk == nil:
		return err
	case risk.Refuses:
		return permanent(fmt.Errorf("%w; %s", risk.Cause, risk.Remedy))
	}
	c.warn("open dead letters can expire", "topic", topic.Name, "problem", risk.Cause, "fix", risk.Remedy)
	return nil
}

func isNoTopic(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.InvalidTopicException)
}
