package sqs

import (
	"context"
	"errors"
	"fmt"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
)

// minVisibility replaces a shorter visibility timeout, which could not be extended in time.
const minVisibility = 5 * time.Second

// From returns a source for [stream.Ingest] that copies the messages of the queue with the given URL to a Kafka topic, at least once. It
// deletes messages after their Kafka transaction has committed, and until then keeps extending their visibility timeout.
//
// A record's key is the message group ID, unless [Key] or the attribute weir-key gives another. Attributes become headers, and event-id
// defaults to the MessageId. On a FIFO queue, the first copies of the messages of one group keep their order. A standard queue keeps none.
//
// The source stops receiving while it holds 2,000 messages or 16 MiB.
func From(client *awssqs.Client, queueURL, topic string, opts ...FromOption) stream.Source {
	s := &source{queue: queue{client, queueURL}, topic: topic}
	for _, opt := range opts {
		opt(&s.fromSettings)
	}
	return s
}

// A FromOption is an option for [From].
type FromOption func(*fromSettings)

type fromSettings struct {
	key func(types.Message) []byte
}

// Key makes [From] use the result of f instead of the message group ID as the record key. The attribute weir-key takes precedence. If f
// panics, the message follows the error policy.
func Key(f func(types.Message) []byte) FromOption { return func(s *fromSettings) { s.key = f } }

// source implements stream.Source. The fields from receiver on belong to the goroutine of Ingest.
type source struct {
	queue
	fromSettings
	topic string

	receiver *receiver
	batch    []*lease // the messages that Next returned last
}

func (s *source) Open(ctx context.Context, _ []byte) error {
	if s.topic == "" {
		return stream.Permanent(errors.New("the topic name is empty; pass one to sqs.From"))
	}
	seconds, err := s.attribute(ctx, types.QueueAttributeNameVisibilityTimeout)
	if err != nil {
		return err
	}
	s.receiver = startReceiver(s.queue, max(time.Duration(seconds)*time.Second, minVisibility), stream.IngestLogger(ctx))
	return nil
}

func (s *source) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	batch, messages, err := s.receiver.take(ctx)
	if err != nil {
		return nil, nil, err
	}
	s.batch = batch
	records := make([]*kgo.Record, len(messages))
	for i := range messages {
		records[i] = s.record(&messages[i])
	}
	return records, nil, nil
}

// record converts a message. It must not panic, or one message would crash every instance.
func (s *source) record(received *types.Message) (r *kgo.Record) {
	m := incoming(received)
	if s.key != nil {
		defer func() {
			if p := recover(); p != nil {
				r = stream.Rejected(m.Record(s.topic), fmt.Errorf("the function of sqs.Key panicked: %v", p))
			}
		}()
		m.Key = s.key(*received)
	}
	return m.Record(s.topic)
}

func (s *source) Ack(ctx context.Context) error {
	batch := s.batch
	s.batch = nil
	return s.receiver.delete(ctx, batch)
}

func (s *source) Close() error {
	r := s.receiver
	if s.receiver, s.batch = nil, nil; r == nil {
		return nil
	}
	return r.close()
}

// Lag implements [stream.LagReporter]. SQS's count is approximate, and leaves out received messages.
func (s *source) Lag(ctx context.Context) (stream.SourceLag, error) {
	n, err := s.attribute(ctx, types.QueueAttributeNameApproximateNumberOfMessages)
	return stream.SourceLag{Messages: n, Bytes: -1, RetainedBytes: -1, Oldest: -1}, err
}
