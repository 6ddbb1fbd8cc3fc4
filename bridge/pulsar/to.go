package pulsar

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/outgoing"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const (
	defaultBatchBytes = 256 << 10
	checkInterval     = time.Minute
)

// To returns a target for [stream.Stream.Into] that sends committed records to pulsarTopic, at least once. Headers become properties, and
// the property weir-message-id is the same in all copies of a record. Keys are routed as by Pulsar's Java client, and records without a
// key go to the partition of their task, modulo the topic's count. The first copies of one key's records keep their order; see
// [BatchByKey] for Key_Shared subscriptions.
//
// A record that exceeds the maxMessageSize of the brokers or of the topic follows the stream's error policy.
//
// Pulsar deletes the messages of a topic without subscriptions, unless it has a retention policy. If the target may list the
// subscriptions, it does so at startup and once a minute while it sends, and logs a warning to slog.Default() if there is none.
func To[K, V any](cluster Cluster, pulsarTopic string, keys serde.Serde[K], values serde.Serde[V], opts ...ToOption) stream.Database[K, V] {
	return outgoing.Database(newSink(cluster, pulsarTopic, opts...), mapping.Encoder[K, V]{Keys: keys, Values: values, KeepsNullKeys: true})
}

// ToOption is an option of [To].
type ToOption func(*toSettings)

type toSettings struct{ batcher pulsargo.BatcherBuilderType }

// BatchByKey puts only messages of one key into each batch. A Key_Shared subscription needs this, because the broker gives a whole batch
// to the consumer of its first key. It is slower if there are many keys.
func BatchByKey() ToOption { return func(s *toSettings) { s.batcher = pulsargo.KeyBasedBatchBuilder } }

// sink implements outgoing.Broker. Each call of Send has a producer to itself.
type sink struct {
	toSettings
	cluster Cluster
	topic   string
	idle    outgoing.Idle[*producer]

	// Only administrators may read the limits on the size of a message, so the sink learns them from rejections.
	batchBytes    atomic.Int64
	hasTopicLimit atomic.Bool

	isUnsubscribed atomic.Bool // as of the last check
}

func newSink(cluster Cluster, topic string, opts ...ToOption) *sink {
	s := &sink{cluster: cluster, topic: topic}
	s.batchBytes.Store(defaultBatchBytes)
	for _, opt := range opts {
		opt(&s.toSettings)
	}
	return s
}

func (s *sink) Check(ctx context.Context) error {
	p, err := s.take(ctx, 0)
	if err == nil {
		s.idle.Put(p)
	}
	return s.describe(err)
}

func (s *sink) Send(ctx context.Context, task int32, messages []mapping.Message) (accepted []bool, err error) {
	accepted = make([]bool, len(messages))
	envelopes := make([]envelope, len(messages))
	for i, m := range messages {
		message, err := messageOf(m)
		if err != nil {
			return nil, s.describe(err)
		}
		envelopes[i] = envelope{message, int64(sizeOf(message.Key, message.Payload, message.Properties)), &accepted[i]}
	}
	for {
		p, err := s.take(ctx, checkInterval)
		if err != nil {
			return accepted, s.describe(errors.New(err.Error())) // no record is at fault, even if the error is permanent
		}
		if err = p.send(ctx, task, envelopes); p.alive.Err() == nil {
			s.idle.Put(p)
		} else {
			p.Close()
		}
		if !errors.Is(err, errLimitLearned) {
			return accepted, s.describe(err)
		}
	}
}

// take returns a producer whose topic was checked within maxAge.
func (s *sink) take(ctx context.Context, maxAge time.Duration) (_ *producer, err error) {
	p, ok := s.idle.Take()
	if ok && p.alive.Err() != nil {
		p.Close()
		ok = false
	}
	if !ok {
		if p, err = newProducer(s); err != nil {
			return nil, err
		}
	}
	if time.Since(p.checked) >= maxAge {
		if err := p.readPartitions(ctx); err != nil {
			p.Close()
			return nil, err
		}
		s.warnIfUnsubscribed(ctx, p.admin)
	}
	return p, nil
}

// warnIfUnsubscribed ignores errors, because the permission to produce does not include listing subscriptions.
func (s *sink) warnIfUnsubscribed(ctx context.Context, topic adminTopic) {
	var subscriptions []string
	if topic.get(ctx, "/subscriptions", &subscriptions) != nil {
		return
	}
	if none := len(subscriptions) == 0; !s.isUnsubscribed.Swap(none) && none {
		slog.Warn("the Pulsar topic has no subscription, so it deletes all messages unless it has a retention policy; the job "+
			"keeps sending, so create a subscription or set a retention policy", "topic", topic.name)
	}
}

func (s *sink) describe(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot send to Pulsar topic %s: %w", s.topic, err)
}
