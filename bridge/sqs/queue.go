package sqs

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/weirstream/weir/bridge/internal/amazon"
	"github.com/weirstream/weir/stream"
)

// A queue is an SQS queue and the client that reaches it.
type queue struct {
	client *awssqs.Client
	url    string
}

// validate returns a permanent error if an argument of From or To is missing.
func (q queue) validate() error {
	switch {
	case q.client == nil:
		return stream.Permanent(errors.New("the SQS client is nil; create one with sqs.NewFromConfig"))
	case !strings.Contains(q.url, "://"):
		return stream.Permanent(fmt.Errorf("invalid SQS queue URL %q: pass the URL that GetQueueUrl returns, not a name or ARN", q.url))
	}
	return nil
}

// isFIFO relies on SQS's rule that the names of FIFO queues, and only those, end with .fifo.
func (q queue) isFIFO() bool { return strings.HasSuffix(q.url, ".fifo") }

// attribute returns a numeric attribute of the queue.
func (q queue) attribute(ctx context.Context, name types.QueueAttributeName) (int64, error) {
	if err := q.validate(); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, amazon.RequestTimeout)
	defer cancel()
	out, err := q.client.GetQueueAttributes(ctx,
		&awssqs.GetQueueAttributesInput{QueueUrl: &q.url, AttributeNames: []types.QueueAttributeName{name}})
	var n int64
	if err == nil {
		n, err = strconv.ParseInt(out.Attributes[string(name)], 10, 64)
	}
	if err != nil {
		return 0, fmt.Errorf("cannot read the attribute %s of SQS queue %s: %w", name, q.url, err)
	}
	return n, nil
}

// entryErrors returns the outcome of each of the n entries of a batch request.
func entryErrors[S any](n int, successful []S, id func(S) *string, failed []types.BatchResultErrorEntry) amazon.Outcomes {
	outcomes := amazon.NewOutcomes(n)
	for _, s := range successful {
		outcomes.Set(id(s), nil)
	}
	for _, f := range failed {
		outcomes.Set(f.Id, &amazon.EntryError{Code: amazon.Text(f.Code), Message: amazon.Text(f.Message), SenderFault: f.SenderFault})
	}
	return outcomes
}
