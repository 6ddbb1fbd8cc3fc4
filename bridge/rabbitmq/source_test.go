package rabbitmq

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

func (f *fixture) open(opts ...FromOption) stream.Source {
	s := From(f.dial, f.name, "topic", opts...)
	f.t.Cleanup(func() { _ = s.Close() })
	require.NoError(f.t, s.Open(bounded(f.t), nil))
	return s
}

func (f *fixture) publishNumbers(n int) {
	var messages []amqp.Publishing
	for i := range n {
		messages = append(messages, amqp.Publishing{Body: []byte(strconv.Itoa(i))})
	}
	require.NoError(f.t, f.publish(bounded(f.t), []string{"key"}, messages...))
}

func next(t *testing.T, s stream.Source) []*kgo.Record {
	records, position, err := s.Next(bounded(t))
	require.NoError(t, err)
	require.Nil(t, position)
	return records
}

//weir:race
func TestSourceAcknowledgesOnlyTheCommittedBatch(t *testing.T) {
	f := newFixture(t, amqp.Table{"x-single-active-consumer": true})
	s := f.open()
	f.publishNumbers(1)
	require.Len(t, next(t, s), 1)
	require.NoError(t, s.Ack(bounded(t))) // prefetching begins
	f.publishNumbers(1)
	require.Len(t, next(t, s), 1)
	f.publishNumbers(5)
	kafkatest.Eventually(t, timeout, func() error {
		if n := len(s.(*source).deliveries); n != 5 {
			return fmt.Errorf("%d messages are prefetched", n)
		}
		return nil
	})
	require.NoError(t, s.Ack(bounded(t)))
	require.NoError(t, s.Ack(bounded(t))) // without a batch
	require.Len(t, next(t, s), 5)
	require.NoError(t, s.(*source).link.channel.Qos(1, 0, false)) // Close waits only briefly for the server to process the acknowledgement
	require.NoError(t, s.Close())

	require.NoError(t, s.Open(bounded(t), nil))
	var values []string
	for len(values) < 5 {
		for _, r := range next(t, s) {
			values = append(values, string(r.Value))
		}
		require.NoError(t, s.Ack(bounded(t)))
	}
	require.Equal(t, []string{"0", "1", "2", "3", "4"}, values)
}

func TestPrefetchLeavesTheRestInTheQueueAsLag(t *testing.T) {
	f := newFixture(t, nil)
	f.publishNumbers(11)
	s := f.open(Prefetch(3))
	next(t, s)
	require.NoError(t, s.Ack(bounded(t)))
	kafkatest.Eventually(t, timeout, func() error {
		lag, err := s.(stream.LagReporter).Lag(bounded(t))
		if lag.Messages != 7 {
			return fmt.Errorf("the lag is %d: %w", lag.Messages, err)
		}
		return nil
	})
}

func TestLargeMessagesLowerThePrefetchCount(t *testing.T) {
	const messages, size, fitting = 40, 100_000, 10
	f := newFixture(t, nil)
	for i := range messages {
		require.NoError(t, f.publish(bounded(t), []string{"key"}, amqp.Publishing{Body: bytes.Repeat([]byte{byte(i)}, size)}))
	}
	s := f.open().(*source)
	s.memory.limit = fitting * size
	got := next(t, s)
	_ = s.Ack(bounded(t)) // prefetching begins, and may close the connection before the acknowledgement is sent
	kafkatest.Eventually(t, timeout, func() error {
		if !s.link.channel.IsClosed() {
			return fmt.Errorf("%d messages are prefetched", len(s.deliveries))
		}
		return nil
	})
	require.Len(t, s.deliveries, fitting)
	_, _, err := s.Next(bounded(t))
	require.ErrorContains(t, err, "the source reconnects and prefetches 5")
	require.NoError(t, s.Close())

	require.NoError(t, s.Open(bounded(t), nil))
	s.memory.limit = fitting * size
	seen := map[byte]bool{got[0].Value[0]: true}
	for len(seen) < messages {
		for _, r := range next(t, s) {
			seen[r.Value[0]] = true
		}
		require.NoError(t, s.Ack(bounded(t)))
	}
}

func TestSourceConvertsHeadersAndProperties(t *testing.T) {
	f, at := newFixture(t, nil), time.Unix(1_700_000_000, 0)
	require.NoError(t, f.publish(bounded(t), []string{"orders.created"}, amqp.Publishing{
		MessageId: "m1", CorrelationId: "c1", ContentType: "text/plain", Type: "created", Timestamp: at,
		Headers: amqp.Table{
			"Traceparent": "00-1", "bytes": []byte{0xff}, "int": int32(-7), "bool": true, "null": nil, "time": at,
			"decimal": amqp.Decimal{Scale: 2, Value: -1999}, "table": amqp.Table{"list": []any{"a", int64(1)}},
		},
	}))
	r := next(t, f.open())[0]
	require.Equal(t, "orders.created", string(r.Key))
	require.Equal(t, []byte{}, r.Value, "an empty message is not a tombstone")
	require.True(t, at.Equal(r.Timestamp))
	headers := map[string]string{}
	for _, h := range r.Headers {
		headers[h.Key] = string(h.Value)
	}
	require.Equal(t, map[string]string{
		"event-id": "m1", "correlation-id": "c1", "content-type": "text/plain", "amqp-type": "created", "traceparent": "00-1", "bytes": "\xff",
		"int": "-7", "bool": "true", "null": "", "time": "2023-11-14T22:13:20Z", "decimal": "-19.99", "table": `{"list":["a",1]}`,
	}, headers)
}

func TestEveryTableBecomesJSON(t *testing.T) {
	fields := []any{time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC), math.NaN(), float32(1.5), amqp.Decimal{Scale: 2, Value: 1999}}
	require.Equal(t, `{"list":["10000-01-01T00:00:00Z","NaN",1.5,19.99]}`, string(headerValue(amqp.Table{"list": fields})))
}

func TestKeyFunctionThatPanicsRejectsOnlyItsMessage(t *testing.T) {
	f, brokers := newFixture(t, nil), kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, brokers, "topic", 1, nil)
	kafkatest.CreateTopic(t, brokers, "dead", 1, nil)
	f.publishNumbers(2)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		done <- stream.Ingest(ctx, stream.Config{Brokers: brokers, ID: "job", OnError: stream.DeadLetter("dead")},
			From(f.dial, f.name, "topic", Key(func(d amqp.Delivery) []byte { return [][]byte{[]byte("first")}[d.Body[0]-'0'] })))
	}()
	defer func() {
		cancel()
		require.NoError(t, <-done)
	}()
	kafkatest.Eventually(t, timeout, func() error {
		good := kafkatest.ReadAll(t, brokers, "topic", kgo.ReadCommitted())[0]
		dead := kafkatest.ReadAll(t, brokers, "dead", kgo.ReadCommitted())[0]
		if len(good) == 0 || len(dead) == 0 {
			return fmt.Errorf("%d records and %d dead letters", len(good), len(dead))
		}
		require.Equal(t, "first", string(good[0].Key))
		require.Contains(t, string(dead[0].Value), "1")
		return nil
	})
}

func TestRestartsApproachTheDeliveryLimitWithAWarning(t *testing.T) {
	f := newFixture(t, quorum)
	f.publishNumbers(1)
	s := f.open()
	for range deliveryCountWarning {
		next(t, s)
		require.False(t, s.(*source).warned)
		require.NoError(t, s.Close())
		require.NoError(t, s.Open(bounded(t), nil))
	}
	next(t, s)
	require.True(t, s.(*source).warned)
}

func TestMessageThatStopsIngestDoesNotUseUpTheDeliveriesOfOthers(t *testing.T) {
	const valid, oversized = 50, "oversized"
	f := newFixture(t, amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 3, "x-single-active-consumer": true})
	f.publishNumbers(2)
	require.NoError(t, f.publish(bounded(t), []string{"key"}, amqp.Publishing{Body: []byte(oversized)}))
	f.publishNumbers(valid)
	s, copied, restarts := f.open(), 0, 0
	for copied < 2+valid {
		records := next(t, s)
		if slices.ContainsFunc(records, func(r *kgo.Record) bool { return string(r.Value) == oversized }) {
			restarts++
			require.NoError(t, s.Close())
			require.NoError(t, s.Open(bounded(t), nil))
			continue
		}
		copied += len(records)
		require.NoError(t, s.Ack(bounded(t)))
	}
	require.NotZero(t, restarts)
}

func TestDeletedQueueIsATransientError(t *testing.T) {
	f := newFixture(t, nil)
	s := f.open()
	_, err := f.channel.QueueDelete(f.name, false, false, false)
	require.NoError(t, err)
	_, _, err = s.Next(bounded(t))
	servertest.RequireTransient(t, err, "may have been deleted")
	require.NoError(t, s.Close())
	servertest.RequireTransient(t, s.Open(bounded(t), nil), "NOT_FOUND")
}

// A consumer of a stream starts at its end, so it would miss what was published while the bridge was down.
func TestStreamQueueIsRefused(t *testing.T) {
	f := newFixture(t, amqp.Table{"x-queue-type": "stream"})
	servertest.RequirePermanent(t, From(f.dial, f.name, "topic").Open(bounded(t), nil), "classic or quorum")
}

func TestConnectionWithRecoveryIsRefused(t *testing.T) {
	f := newFixture(t, nil)
	dial := func(context.Context) (*amqp.Connection, error) {
		return amqp.DialConfig(f.server.URL()+patient, amqp.Config{Recovery: &amqp.Recovery{}})
	}
	servertest.RequirePermanent(t, From(dial, f.name, "topic").Open(bounded(t), nil), "automatic recovery")
}

func TestInvalidSourceArguments(t *testing.T) {
	unused := func(context.Context) (*amqp.Connection, error) { return nil, nil }
	for text, s := range map[string]stream.Source{
		"dialer is nil":        From(nil, "queue", "topic"),
		"neither a connection": From(unused, "queue", "topic"),
		"queue name":           From(unused, "", "topic"),
		"topic name":           From(unused, "queue", ""),
		"Prefetch 0":           From(unused, "queue", "topic", Prefetch(0)),
		"Prefetch 65536":       From(unused, "queue", "topic", Prefetch(65536)),
		"invalid RabbitMQ URL": From(URL("amqp://user:secret%zz@127.0.0.1/"), "queue", "topic"),
	} {
		err := s.Open(t.Context(), nil)
		servertest.RequirePermanent(t, err, text)
		require.NotContains(t, err.Error(), "secret")
		require.NoError(t, s.Close())
	}
}

//weir:race
func TestOpenDoesNotWaitForADialerThatHangs(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s := From(func(context.Context) (*amqp.Connection, error) {
		cancel()
		<-t.Context().Done()
		return nil, amqp.ErrClosed
	}, "queue", "topic")
	require.ErrorIs(t, s.Open(ctx, nil), context.Canceled)
}
