package awstest

import (
	"context"
	"crypto/rand"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/internal/test/kit/conformance"
)

// A Queue is an SQS queue of the emulator, to which a topic or a rule can deliver.
type Queue struct {
	Client   *sqs.Client
	URL, ARN string
}

// NewQueue creates a queue. suffix is "" or ".fifo".
func (s *Server) NewQueue(ctx context.Context, suffix string) (Queue, error) {
	name, attributes := rand.Text()+suffix, map[string]string{"VisibilityTimeout": "600"}
	if suffix != "" {
		attributes["FifoQueue"] = "true"
	}
	q := Queue{Client: s.Client(), ARN: "arn:aws:sqs:us-east-1:123456789012:" + name}
	out, err := q.Client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: &name, Attributes: attributes})
	if err == nil {
		q.URL = *out.QueueUrl
	}
	return q, err
}

// Receive implements conformance.Receiver for messages whose headers are attributes. It deletes what it returns.
func (q Queue) Receive(ctx context.Context) (messages []conformance.Message, _ error) {
	out, err := q.Client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
		QueueUrl: &q.URL, MaxNumberOfMessages: 10, WaitTimeSeconds: 1, VisibilityTimeout: 120, MessageAttributeNames: []string{"All"},
	})
	if err != nil || len(out.Messages) == 0 {
		return nil, err
	}
	deletion := &sqs.DeleteMessageBatchInput{QueueUrl: &q.URL}
	for i, received := range out.Messages {
		m := conformance.Message{Value: []byte(*received.Body), Headers: map[string]string{}}
		for name, a := range received.MessageAttributes {
			m.Headers[name] = *a.StringValue
		}
		m.Key, m.ID = m.Headers["weir-key"], m.Headers["event-id"]
		messages = append(messages, m)
		deletion.Entries = append(deletion.Entries,
			types.DeleteMessageBatchRequestEntry{Id: new(strconv.Itoa(i)), ReceiptHandle: received.ReceiptHandle})
	}
	_, err = q.Client.DeleteMessageBatch(ctx, deletion)
	return messages, err
}

// A Gated is the emulator behind a gate, because it would lose its queues in a restart. It implements conformance.Server.
type Gated struct {
	*servertest.Gate
	target string
}

// NewGated returns a server whose address leads [Unpack] to a queue, topic or bus of the [Shared] emulator.
func NewGated(t *testing.T, target string) Gated {
	gate, err := servertest.NewGate(Shared(t).Port())
	require.NoError(t, err)
	t.Cleanup(func() { _ = gate.Stop() })
	return Gated{gate, target}
}

// Address implements conformance.Server.
func (g Gated) Address() string { return g.Gate.Address() + " " + g.target }

// Unpack returns the client settings and the target of a [Gated] address.
func Unpack(address string) (_ aws.Config, target string) {
	host, target, _ := strings.Cut(address, " ")
	return Config(host), target
}

// Backlog has few, large messages, because each request to the emulator takes time in proportion to the length of the queue.
var Backlog = conformance.Backlog{Messages: 1024, Bytes: 64 << 10}
