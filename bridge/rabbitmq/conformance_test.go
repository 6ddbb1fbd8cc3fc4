package rabbitmq

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/test/rabbitmqtest"
	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/internal/test/kit/conformance"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func TestSourceConformance(t *testing.T) {
	conformance.TestSource(t, conformance.Source{
		Guarantee: conformance.Guarantee{Ordered: true},
		Setup:     func(t *testing.T, _ string) conformance.Publisher { return newConformanceQueue(t) },
		Connect: func(_ context.Context, address, topic string) (stream.Source, error) {
			url, queue, _ := strings.Cut(address, " ")
			return From(URL(url+"?heartbeat=3"), queue, topic), nil // RabbitMQ detects a zombie by its heartbeats
		},
	})
}

func TestSinkConformance(t *testing.T) {
	conformance.TestSink(t, conformance.Sink{
		Guarantee: conformance.Guarantee{Ordered: true},
		Setup:     func(t *testing.T) conformance.Receiver { return newConformanceQueue(t) },
		Connect: func(_ context.Context, address string) (stream.Database[string, []byte], error) {
			url, queue, _ := strings.Cut(address, " ")
			return To(URL(url), "", serde.String, serde.Bytes, RoutingKey(func(key []byte, _ stream.Headers) string {
				if string(key) == "unroutable" {
					return "no-such-queue"
				}
				return queue
			})), nil
		},
		Unacceptable: []conformance.Message{
			{Key: "too-large", Value: bytes.Repeat([]byte("x"), rabbitmqtest.MaxMessageSize+1)},
			{Key: "unroutable", Value: []byte("unroutable")},
			{Key: "large-header", Value: []byte("large header"), Headers: map[string]string{"h": strings.Repeat("x", 200_000)}},
		},
	})
}

// conformanceQueue is a quorum queue with a single active consumer. The bridge reaches it through a gate.
type conformanceQueue struct {
	*fixture
	gate       *servertest.Gate
	outages    int
	deliveries <-chan amqp.Delivery
}

func newConformanceQueue(t *testing.T) *conformanceQueue {
	arguments := amqp.Table{"x-queue-type": "quorum", "x-single-active-consumer": true, "x-delivery-limit": -1}
	q := &conformanceQueue{fixture: newFixture(t, arguments)}
	var err error
	q.gate, err = servertest.NewGate(q.server.Port())
	require.NoError(t, err)
	t.Cleanup(func() { _ = q.gate.Stop() })
	return q
}

func (q *conformanceQueue) Address() string { return rabbitmqtest.URL(q.gate.Address()) + " " + q.name }

// Stop kills the node. A start takes several CPU-seconds, so outside thorough runs only one outage per direction does; the others cut
// the bridge's connections.
func (q *conformanceQueue) Stop() error {
	q.outages++
	if !tier.Thorough() && q.outages != 2 {
		return q.gate.Stop()
	}
	err := q.server.Stop()
	_ = q.conn.CloseDeadline(time.Now()) // so that the next call reconnects
	return err
}

func (q *conformanceQueue) Start() error {
	if err := errors.Join(q.server.Start(), q.gate.Start()); err != nil {
		return err
	}
	kafkatest.Eventually(q.t, timeout, func() error { // the queue recovers after the node accepts connections
		err := q.connect()
		if err == nil {
			_, err = q.channel.QueueDeclarePassive(q.name, false, false, false, false, nil)
		}
		return err
	})
	return nil
}

func (q *conformanceQueue) Publish(ctx context.Context, messages []conformance.Message) error {
	keys, publishings := make([]string, len(messages)), make([]amqp.Publishing, len(messages))
	for i, m := range messages {
		keys[i], publishings[i] = m.Key, amqp.Publishing{MessageId: m.ID, Body: m.Value, Headers: amqp.Table{}}
		for name, value := range m.Headers {
			publishings[i].Headers[name] = value
		}
	}
	return q.publish(ctx, keys, publishings...)
}

// Receive acknowledges a message only after it has taken it, because a restart would lose those in the client's buffer.
func (q *conformanceQueue) Receive(context.Context) (messages []conformance.Message, err error) {
	if q.deliveries == nil {
		if err = q.connect(); err == nil {
			err = q.channel.Qos(1000, 0, false)
		}
		if err == nil {
			q.deliveries, err = q.channel.Consume(q.name, "", false, false, false, false, nil)
		}
		if err != nil {
			return nil, err
		}
	}
	for wait := time.Second; len(messages) < 100; wait = time.Millisecond {
		select {
		case d, open := <-q.deliveries:
			if !open {
				q.deliveries = nil
				return messages, nil
			}
			m := conformance.Message{Value: d.Body, Headers: map[string]string{}}
			for name, value := range d.Headers {
				m.Headers[name] = fmt.Sprint(value)
			}
			m.Key, m.ID = m.Headers["weir-key"], m.Headers["event-id"]
			messages = append(messages, m)
			_ = d.Ack(false) // a failure only repeats the message
		case <-time.After(wait):
			return messages, nil
		}
	}
	return messages, nil
}
