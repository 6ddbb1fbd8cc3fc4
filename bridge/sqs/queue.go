package sqs

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/weirstream/weir/stream"
)

const (
	maxEntries = 10 // SQS's limit on the messages of one request
	// concurrency is the number of parallel requests of one kind. It fits the idle connections that the SDK keeps by default.
	concurrency = 8
	// requestTimeout bounds a request with the SDK's retries. The SDK sets no limit, and would wait forever on a dead connection.
	requestTimeout = time.Minute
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
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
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

// inParallel calls request for each batch, with a timeout, and returns the first error. It starts no further request after an error, but
// waits for those in flight, so that the caller learns their outcome.
func inParallel[T any](ctx context.Context, batches [][]T, request func(context.Context, []T) error) error {
	var next atomic.Int64
	var failure atomic.Pointer[error]
	var workers sync.WaitGroup
	for range min(concurrency, len(batches)) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(batches)) && failure.Load() == nil; i = next.Add(1) - 1 {
				bounded, cancel := context.WithTimeout(ctx, requestTimeout)
				err := request(bounded, batches[i])
				if cancel(); err != nil {
					failure.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	workers.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

// entryID returns the ID of the entry at an index of a batch request.
func entryID(i int) *string { return new(strconv.Itoa(i)) }

// An entryError is the failure of one entry of a batch request. SQS reports these in a response with status 200.
type entryError struct {
	code, message string
	senderFault   bool
}

func (e *entryError) Error() string { return e.code + ": " + e.message }

// entryErrors returns the outcome of each of the n entries of a batch request. Only an entry that the response lists as successful, and
// not as failed, has a nil error.
func entryErrors[S any](n int, successful []S, id func(S) *string, failed []types.BatchResultErrorEntry) []*entryError {
	errs := make([]*entryError, n)
	omitted := &entryError{code: "MissingResult", message: "the response does not mention the message"}
	for i := range errs {
		errs[i] = omitted
	}
	set := func(id *string, err *entryError) {
		if i, perr := strconv.Atoi(text(id)); perr == nil && i >= 0 && i < n {
			errs[i] = err
		}
	}
	for _, s := range successful {
		set(id(s), nil)
	}
	for _, f := range failed {
		set(f.Id, &entryError{code: text(f.Code), message: text(f.Message), senderFault: f.SenderFault})
	}
	return errs
}

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
