package sqs

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"testing"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/weirstream/weir/bridge/internal/amazon"
	"github.com/weirstream/weir/bridge/internal/test/awstest"
	"github.com/weirstream/weir/internal/test/kit/conformance"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func TestSourceConformance(t *testing.T) {
	forEachKind(t, func(t *testing.T, suffix string) {
		conformance.TestSource(t, conformance.Source{
			Guarantee: conformance.Guarantee{Ordered: suffix != ""}, Backlog: awstest.Backlog,
			Setup: func(t *testing.T, _ string) conformance.Publisher { return newConformanceQueue(t, suffix) },
			Connect: func(_ context.Context, address, topic string) (stream.Source, error) {
				config, url := awstest.Unpack(address)
				return From(awssqs.NewFromConfig(config), url, topic), nil
			},
		})
	})
}

func TestSinkConformance(t *testing.T) {
	manyHeaders := map[string]string{}
	for i := range amazon.MaxAttributes {
		manyHeaders[fmt.Sprint("header", i)] = "value"
	}
	forEachKind(t, func(t *testing.T, suffix string) {
		conformance.TestSink(t, conformance.Sink{
			Guarantee: conformance.Guarantee{Ordered: suffix != ""}, Backlog: awstest.Backlog,
			Setup: func(t *testing.T) conformance.Receiver { return newConformanceQueue(t, suffix) },
			Connect: func(_ context.Context, address string) (stream.Database[string, []byte], error) {
				config, url := awstest.Unpack(address)
				return To(awssqs.NewFromConfig(config), url, serde.String, serde.Bytes), nil
			},
			Unacceptable: []conformance.Message{
				{Key: "too-large", Value: bytes.Repeat([]byte("x"), 262144)}, {Key: "empty"}, {Key: "binary", Value: []byte{0, 0xff}},
				{Key: "attributes", Value: []byte("too many attributes"), Headers: manyHeaders},
			},
		})
	})
}

// forEachKind tests a FIFO queue, which claims more, and in thorough runs also a standard queue.
func forEachKind(t *testing.T, test func(t *testing.T, suffix string)) {
	t.Run("FIFO", func(t *testing.T) { test(t, ".fifo") })
	if tier.Thorough() {
		t.Run("standard", func(t *testing.T) { test(t, "") })
	}
}

type conformanceQueue struct {
	queue
	awstest.Gated
}

func newConformanceQueue(t *testing.T, suffix string) conformanceQueue {
	q := newQueue(t, suffix, "5")
	return conformanceQueue{q, awstest.NewGated(t, q.url)}
}

func (q conformanceQueue) Publish(ctx context.Context, messages []conformance.Message) error {
	attribute := func(value string) types.MessageAttributeValue {
		return types.MessageAttributeValue{DataType: new("String"), StringValue: &value}
	}
	for batch := range slices.Chunk(messages, amazon.MaxEntries) {
		in := &awssqs.SendMessageBatchInput{QueueUrl: &q.url}
		for i, m := range batch {
			e := types.SendMessageBatchRequestEntry{Id: amazon.EntryID(i), MessageBody: new(string(m.Value))}
			e.MessageAttributes = map[string]types.MessageAttributeValue{"event-id": attribute(m.ID)}
			for name, value := range m.Headers {
				e.MessageAttributes[name] = attribute(value)
			}
			if q.isFIFO() {
				e.MessageGroupId, e.MessageDeduplicationId = &m.Key, new(rand.Text())
			} else {
				e.MessageAttributes["weir-key"] = attribute(m.Key)
			}
			in.Entries = append(in.Entries, e)
		}
		out, err := q.client.SendMessageBatch(ctx, in)
		if err != nil {
			return err
		}
		if len(out.Failed) > 0 {
			return fmt.Errorf("the emulator rejected a message: %s", amazon.Text(out.Failed[0].Message))
		}
	}
	return nil
}

func (q conformanceQueue) Receive(ctx context.Context) ([]conformance.Message, error) {
	return awstest.Queue{Client: q.client, URL: q.url}.Receive(ctx)
}
