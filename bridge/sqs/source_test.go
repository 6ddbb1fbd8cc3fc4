package sqs

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/amazon"
	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

func open(t *testing.T, q queue, opts ...FromOption) stream.Source {
	s := From(q.client, q.url, "topic", opts...)
	t.Cleanup(func() { _ = s.Close() })
	require.NoError(t, s.Open(bounded(t), nil))
	return s
}

func next(t *testing.T, s stream.Source) []*kgo.Record {
	records, position, err := s.Next(bounded(t))
	require.NoError(t, err)
	require.Nil(t, position)
	return records
}

//weir:race
func TestMessageIsDeletedOnlyByAck(t *testing.T) {
	q := newQueue(t, "", "3600")
	sent, err := q.client.SendMessage(bounded(t), &awssqs.SendMessageInput{QueueUrl: &q.url, MessageBody: new("body"),
		MessageAttributes: map[string]types.MessageAttributeValue{
			"customer": {DataType: new("Number"), StringValue: new("7")}, "raw": {DataType: new("Binary"), BinaryValue: []byte{0xff}},
		}})
	require.NoError(t, err)
	s := From(q.client, q.url, "topic", Key(func(m types.Message) []byte { return []byte(*m.MessageAttributes["customer"].StringValue) }))
	lag, err := s.(stream.LagReporter).Lag(bounded(t))
	require.NoError(t, err)
	require.EqualValues(t, 1, lag.Messages)

	require.NoError(t, s.Open(bounded(t), nil))
	defer s.Close()
	r := next(t, s)[0]
	require.Equal(t, []string{"7", "body"}, []string{string(r.Key), string(r.Value)})
	require.Equal(t, []kgo.RecordHeader{
		{Key: "customer", Value: []byte("7")}, {Key: "raw", Value: []byte{0xff}}, {Key: "event-id", Value: []byte(*sent.MessageId)},
	}, r.Headers)
	inFlight := func() int64 {
		n, err := q.attribute(bounded(t), types.QueueAttributeNameApproximateNumberOfMessagesNotVisible)
		require.NoError(t, err)
		return n
	}
	require.EqualValues(t, 1, inFlight())
	require.NoError(t, s.Ack(bounded(t)))
	require.Zero(t, inFlight())
}

// receiveOnce responds to the first poll with a message per handle, and lets later polls wait.
func receiveOnce(handles ...string) func(request) object {
	var done atomic.Bool
	return func(r request) object {
		if done.Swap(true) {
			<-r.ctx.Done()
			return nil
		}
		var messages []object
		for _, handle := range handles {
			messages = append(messages, object{"ReceiptHandle": handle, "Body": handle})
		}
		return object{"Messages": messages}
	}
}

//weir:race
func TestVisibilityIsExtendedByTheQueuesTimeoutAndReleasedOnClose(t *testing.T) {
	receive := receiveOnce("held")
	var extended, released atomic.Bool
	q := mockQueue(t, "", func(r request) object {
		if r.action == "ReceiveMessage" {
			if r.WaitTimeSeconds != 20 || r.VisibilityTimeout != 6 {
				t.Errorf("unexpected poll %+v", r)
			}
			return receive(r)
		}
		return r.results(func(e requestEntry) string {
			switch seconds := e.VisibilityTimeout; {
			case r.action != "ChangeMessageVisibilityBatch" || seconds == nil || *seconds != 0 && *seconds != 6:
				t.Errorf("unexpected request %+v", r)
			case *seconds == 0:
				released.Store(true)
			default:
				extended.Store(true)
			}
			return ""
		})
	})
	s := open(t, q)
	require.Len(t, next(t, s), 1)
	kafkatest.Eventually(t, timeout, func() error {
		if !extended.Load() {
			return errors.New("the visibility timeout was not extended")
		}
		return nil
	})
	require.False(t, released.Load())
	if s.Close() == nil { // it gives up after a few seconds
		require.True(t, released.Load())
	}
}

func TestEveryEntryOfADeletionIsChecked(t *testing.T) {
	for handle, c := range map[string]struct {
		codes []string
		err   string
	}{
		"retried": {codes: []string{"InternalError", "omit", ""}},
		"expired": {codes: []string{"ReceiptHandleIsInvalid"}},
		"failing": {codes: []string{"InternalError", "InternalError", "InternalError"}, err: "delivered again: InternalError"},
	} {
		var mu sync.Mutex
		receive, attempts := receiveOnce("fine", handle), map[string]int{}
		s := open(t, mockQueue(t, "", func(r request) object {
			if r.action == "ReceiveMessage" {
				return receive(r)
			}
			mu.Lock()
			defer mu.Unlock()
			return r.results(func(e requestEntry) string {
				if r.action != "DeleteMessageBatch" {
					return ""
				}
				if attempts[e.ReceiptHandle]++; e.ReceiptHandle == "fine" {
					return ""
				}
				return c.codes[attempts[handle]-1]
			})
		}))
		require.Len(t, next(t, s), 2)
		if err := s.Ack(bounded(t)); c.err == "" {
			require.NoError(t, err)
		} else {
			servertest.RequireTransient(t, err, c.err)
		}
		require.Equal(t, map[string]int{"fine": 1, handle: len(c.codes)}, attempts)
	}
}

//weir:race
func TestPollingStopsAtTheLimitAndResumesAfterAck(t *testing.T) {
	testLimit(t, "x", maxHeldMessages)
}

func TestPollingStopsAtTheLimitInBytes(t *testing.T) {
	tier.Integration(t, "decodes 50 MiB of JSON")
	testLimit(t, strings.Repeat("x", 64<<10), maxHeldBytes/(64<<10))
}

func testLimit(t *testing.T, body string, limit int) {
	var delivered atomic.Int64
	s := open(t, mockQueue(t, "", func(r request) object {
		if r.action != "ReceiveMessage" {
			return r.results(func(requestEntry) string { return "" })
		}
		var messages []object
		for range amazon.MaxEntries {
			messages = append(messages, object{"ReceiptHandle": strconv.FormatInt(delivered.Add(1), 10), "Body": body})
		}
		return object{"Messages": messages}
	}))
	kafkatest.Eventually(t, timeout, func() error {
		if n := delivered.Load(); n < int64(limit) {
			return fmt.Errorf("%d messages were received", n)
		}
		return nil
	})
	most := limit + amazon.Concurrency*amazon.MaxEntries
	for acked := 0; acked <= most; {
		n := len(next(t, s))
		require.LessOrEqual(t, int(delivered.Load())-acked, most)
		require.NoError(t, s.Ack(bounded(t)))
		acked += n
	}
}

func TestFailedPollIsATransientError(t *testing.T) {
	s := open(t, mockQueue(t, "", func(request) object { return object{"__type": "AccessDenied"} }))
	_, _, err := s.Next(bounded(t))
	servertest.RequireTransient(t, err, "AccessDenied")
}
