package main

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/test/awstest"
	"github.com/weirstream/weir/bridge/internal/test/throughput"
	"github.com/weirstream/weir/bridge/sqs"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// As in the bridge.
const (
	sqsBatch       = 10
	sqsConcurrency = 8
	sqsPrefetch    = 2000
)

// The emulator limits both sides, so the rates compare their requests and say nothing about AWS.
func init() {
	brokers["sqs"] = throughput.Broker{Messages: 2000, Launch: func() (throughput.Server, error) {
		return launchMoto(func(_ context.Context, _ *awstest.Server, _ string, q *sqsQueue) (throughput.Queue, error) {
			return q, nil
		})
	}}
}

// A motoTarget returns what is measured: the given queue, or something that delivers to it.
type motoTarget func(ctx context.Context, moto *awstest.Server, name string, q *sqsQueue) (throughput.Queue, error)

func launchMoto(target motoTarget) (throughput.Server, error) {
	s, err := awstest.Launch()
	return &sqsServer{Server: s, target: target, stopPolls: func() {}}, err
}

type sqsServer struct {
	*awstest.Server
	target    motoTarget
	stopPolls func() // of the last queue
}

// NewQueue creates a standard queue.
func (s *sqsServer) NewQueue(ctx context.Context, name string) (throughput.Queue, error) {
	s.stopPolls()
	created, err := s.Server.NewQueue(ctx, "")
	if err != nil {
		return nil, err
	}
	q := &sqsQueue{client: created.Client, url: &created.URL, arn: created.ARN}
	q.polls, s.stopPolls = context.WithCancel(context.Background())
	return s.target(ctx, s.Server, name, q)
}

func (s *sqsServer) Close() {
	s.stopPolls()
	s.Server.Close()
}

type sqsQueue struct {
	client   *awssqs.Client
	url      *string
	arn      string
	polls    context.Context
	received chan types.Message // nil before the first call of receive
	failed   chan error
}

func (q *sqsQueue) Source(topic string) stream.Source { return sqs.From(q.client, *q.url, topic) }

func (q *sqsQueue) Sink() stream.Database[string, []byte] {
	return sqs.To(q.client, *q.url, serde.String, serde.Bytes)
}

// inBatches makes a request for every ten items, several at a time.
func inBatches[T any](items []T, request func([]T) error) error {
	batches := slices.Collect(slices.Chunk(items, sqsBatch))
	errs, slots := make([]error, len(batches)), make(chan struct{}, sqsConcurrency)
	var requests sync.WaitGroup
	for i, batch := range batches {
		slots <- struct{}{}
		requests.Go(func() {
			defer func() { <-slots }()
			errs[i] = request(batch)
		})
	}
	requests.Wait()
	return errors.Join(errs...)
}

func firstFailure(failed []types.BatchResultErrorEntry) error {
	if len(failed) == 0 {
		return nil
	}
	return errors.New("an entry failed with the code " + *failed[0].Code)
}

func (q *sqsQueue) Send(ctx context.Context, records []*kgo.Record) error {
	attribute := func(value []byte) types.MessageAttributeValue {
		return types.MessageAttributeValue{DataType: new("String"), StringValue: new(string(value))}
	}
	return inBatches(records, func(batch []*kgo.Record) error {
		in := &awssqs.SendMessageBatchInput{QueueUrl: q.url}
		for i, r := range batch {
			attributes := map[string]types.MessageAttributeValue{mapping.KeyHeader: attribute(r.Key)}
			for _, h := range r.Headers {
				attributes[h.Key] = attribute(h.Value)
			}
			in.Entries = append(in.Entries,
				types.SendMessageBatchRequestEntry{Id: new(strconv.Itoa(i)), MessageBody: new(string(r.Value)), MessageAttributes: attributes})
		}
		out, err := q.client.SendMessageBatch(ctx, in)
		if err != nil {
			return err
		}
		return firstFailure(out.Failed)
	})
}

// poll reads ahead, as the bridge does.
func (q *sqsQueue) poll() {
	for {
		out, err := q.client.ReceiveMessage(q.polls, &awssqs.ReceiveMessageInput{
			QueueUrl: q.url, MaxNumberOfMessages: sqsBatch, WaitTimeSeconds: 20, MessageAttributeNames: []string{"All"},
		})
		if err != nil {
			q.failed <- err
			return
		}
		for _, m := range out.Messages {
			select {
			case q.received <- m:
			case <-q.polls.Done():
			}
		}
	}
}

func (q *sqsQueue) Receive(ctx context.Context) (records []*kgo.Record, ack func() error, _ error) {
	if q.received == nil {
		q.received, q.failed = make(chan types.Message, sqsPrefetch), make(chan error, sqsConcurrency)
		for range sqsConcurrency {
			go q.poll()
		}
	}
	var batch []types.Message
	select {
	case m := <-q.received:
		batch = append(batch, m)
	case err := <-q.failed:
		return nil, nil, err
	case <-time.After(time.Second):
		return nil, nil, ctx.Err()
	}
	for len(q.received) > 0 {
		batch = append(batch, <-q.received)
	}
	for _, m := range batch {
		r := &kgo.Record{Value: []byte(*m.Body)}
		for name, a := range m.MessageAttributes {
			if name == mapping.KeyHeader {
				r.Key = []byte(*a.StringValue)
			} else {
				r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(*a.StringValue)})
			}
		}
		records = append(records, r)
	}
	return records, func() error { return q.delete(ctx, batch) }, nil
}

func (q *sqsQueue) delete(ctx context.Context, messages []types.Message) error {
	return inBatches(messages, func(batch []types.Message) error {
		in := &awssqs.DeleteMessageBatchInput{QueueUrl: q.url}
		for i, m := range batch {
			in.Entries = append(in.Entries, types.DeleteMessageBatchRequestEntry{Id: new(strconv.Itoa(i)), ReceiptHandle: m.ReceiptHandle})
		}
		out, err := q.client.DeleteMessageBatch(ctx, in)
		if err != nil {
			return err
		}
		return firstFailure(out.Failed)
	})
}
