package sqs

import (
	"context"
	"errors"
	"fmt"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/weirstream/weir/bridge/internal/amazon"
	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/outgoing"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// To returns a target for [stream.Stream.Into] that sends committed records to the queue with the given URL, at least once. Headers
// become message attributes. Each message has an ID that is the same whenever the record is repeated.
//
// On a FIFO queue that ID is the deduplication ID, so SQS drops repetitions within five minutes, and the message group is the record
// key. The messages of one key keep their order; to that end each waits for the response to the previous one. A standard queue keeps no
// order, and its consumers find the ID in the attribute weir-message-id.
//
// A record follows the stream's error policy if its value is empty or not text, if it exceeds the queue's MaximumMessageSize, if a header
// name is not a valid attribute name, or if it needs more than ten attributes; see [Headers].
func To[K, V any](
	client *awssqs.Client, queueURL string, keys serde.Serde[K], values serde.Serde[V], opts ...ToOption,
) stream.Database[K, V] {
	return outgoing.Database(newSink(queue{client, queueURL}, opts...), mapping.Encoder[K, V]{Keys: keys, Values: values})
}

// A ToOption is an option for [To].
type ToOption func(*toSettings)

type toSettings struct {
	headers []string // nil means all
}

// Headers makes [To] send only the named headers, and event-id. SQS allows ten attributes per message, and the bridge needs up to four of
// them including event-id, or five for a tombstone.
func Headers(names ...string) ToOption {
	return func(s *toSettings) { s.headers = append([]string{}, names...) }
}

type message = amazon.Message[types.MessageAttributeValue]

func newSink(q queue, opts ...ToOption) *amazon.Sink[message] {
	var settings toSettings
	for _, opt := range opts {
		opt(&settings)
	}
	return &amazon.Sink[message]{
		Service: target{q, amazon.Format{Service: "SQS", FIFO: q.isFIFO(), Headers: settings.headers}},
		ContentCodes: []string{
			"InvalidMessageContents", "InvalidParameterValue", "BatchRequestTooLong", "AWS.SimpleQueueService.BatchRequestTooLong",
		},
	}
}

// target implements amazon.Service.
type target struct {
	queue
	format amazon.Format
}

func (t target) String() string { return "SQS queue " + t.url }

func (t target) Check(ctx context.Context) (amazon.Limits, error) {
	size, err := t.attribute(ctx, types.QueueAttributeNameMaximumMessageSize)
	if _, missing := errors.AsType[*types.QueueDoesNotExist](err); missing {
		err = stream.Permanent(fmt.Errorf("%w"+remedy.List(
			"create the queue",
			"check the client's region and account",
		), err))
	}
	return amazon.Limits{Message: int(size), Request: amazon.MaxRequestBytes, Setting: "MaximumMessageSize"}, err
}

func (t target) Entry(m mapping.Message, partition int32) (amazon.Entry[message], error) {
	return t.format.Convert(m, partition, func(value *string) types.MessageAttributeValue {
		return types.MessageAttributeValue{DataType: new(amazon.AttributeType), StringValue: value}
	})
}

func (t target) Send(ctx context.Context, messages []message) (amazon.Outcomes, error) {
	in := &awssqs.SendMessageBatchInput{QueueUrl: &t.url, Entries: make([]types.SendMessageBatchRequestEntry, len(messages))}
	for i, m := range messages {
		in.Entries[i] = types.SendMessageBatchRequestEntry{
			Id: amazon.EntryID(i), MessageBody: m.Body, MessageAttributes: m.Attributes,
			MessageGroupId: m.Group, MessageDeduplicationId: m.DeduplicationID,
		}
	}
	out, err := t.client.SendMessageBatch(ctx, in)
	if err != nil {
		return nil, err
	}
	return entryErrors(len(messages), out.Successful, func(e types.SendMessageBatchResultEntry) *string { return e.Id }, out.Failed), nil
}
