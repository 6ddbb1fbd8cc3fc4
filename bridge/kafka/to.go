package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/outgoing"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// To returns a target for [stream.Stream.Into] that writes committed records to otherTopic, in another cluster, at least once. It
// partitions by key, as the Java client does, and writes the records without a key to the partition of their task, modulo the topic's
// count. The first copies of a task's records keep their order in each partition.
//
// A record follows the stream's error policy if the topic rejects it for its size, its timestamp or a missing key.
func To[K, V any](other Cluster, otherTopic string, keys serde.Serde[K], values serde.Serde[V]) stream.Database[K, V] {
	return outgoing.Database(&sink{cluster: other, topic: otherTopic}, mapping.Encoder[K, V]{Keys: keys, Values: values, KeepsNullKeys: true})
}

// sink implements outgoing.Broker. Each call of Send has a producer to itself, so there are at most as many as the instance has tasks.
type sink struct {
	cluster Cluster
	topic   string
	idle    outgoing.Idle[*producer]
}

func (s *sink) Check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	p, err := s.take(ctx)
	if err == nil {
		_, err = describe(ctx, p.client.Client, s.topic)
		s.idle.Put(p)
	}
	return s.describe(requireTopic(err))
}

func (s *sink) Send(ctx context.Context, partition int32, messages []mapping.Message) ([]bool, error) {
	records, headerCount := make([]kgo.Record, len(messages)), 0
	for _, m := range messages {
		headerCount += len(m.Headers)
	}
	headers := make([]kgo.RecordHeader, headerCount) // the message ID takes the place of weir-timestamp
	for i, m := range messages {
		if !mapping.IsValidTimestamp(m.Time.UnixMilli()) {
			return nil, s.describe(stream.Permanent(fmt.Errorf("the record's time is %s, but must be between 1970 and 2262", m.Time)))
		}
		records[i], headers = recordOf(m, s.topic, partition, headers[:0:len(m.Headers)]), headers[len(m.Headers):]
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	p, err := s.take(ctx)
	if err != nil {
		return nil, s.describe(errors.New(err.Error())) // no record is at fault, even if the error is permanent
	}
	accepted := make([]bool, len(messages))
	if err = p.send(ctx, records, accepted); err == nil || stream.IsPermanent(err) {
		s.idle.Put(p)
	} else {
		p.Close()
	}
	return accepted, s.describe(err)
}

// recordOf moves the parts that other brokers need in headers back into the record. It appends the others to headers.
func recordOf(m mapping.Message, topic string, partition int32, headers []kgo.RecordHeader) kgo.Record {
	r := kgo.Record{Topic: topic, Partition: partition, Value: m.Body, Timestamp: m.Time, Headers: headers}
	if len(m.Key) > 0 {
		r.Key = m.Key
	}
	if r.Value == nil {
		r.Value = []byte{}
	}
	for _, h := range m.Headers {
		switch h.Key {
		case mapping.TombstoneHeader:
			r.Value = nil
		case mapping.KeyHeader, mapping.TimestampHeader, mapping.MessageIDHeader:
		default:
			r.Headers = append(r.Headers, h)
		}
	}
	r.Headers = append(r.Headers, kgo.RecordHeader{Key: mapping.MessageIDHeader, Value: []byte(m.ID)})
	return r
}

// take returns an idle producer, or a new one.
func (s *sink) take(ctx context.Context) (*producer, error) {
	if p, ok := s.idle.Take(); ok {
		return p, nil
	}
	return newProducer(ctx, s.cluster, s.topic)
}

func (s *sink) describe(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot write to topic %s of the Kafka cluster at %v: %w", s.topic, s.cluster.Brokers, err)
}
