package pulsar

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/test/pulsartest"
	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/internal/test/kit/conformance"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// killsBroker is true in thorough runs. Otherwise an outage concerns only one topic, so the tests can share the broker.
var killsBroker = tier.Thorough()

func TestSourceConformance(t *testing.T) {
	if !killsBroker {
		t.Parallel()
	}
	conformance.TestSource(t, conformance.Source{
		Guarantee: conformance.Guarantee{ExactlyOnce: true, Ordered: true},
		Setup:     func(t *testing.T, _ string) conformance.Publisher { return newQueue(t) },
		Connect: func(_ context.Context, address, topic string) (stream.Source, error) {
			parts := strings.Fields(address)
			return From(clusterAt(parts[0], parts[1]), parts[2], subscription, topic), nil
		},
	})
}

func TestSinkConformance(t *testing.T) {
	if !killsBroker {
		t.Parallel()
	}
	conformance.TestSink(t, conformance.Sink{
		Guarantee: conformance.Guarantee{Ordered: true},
		Setup:     func(t *testing.T) conformance.Receiver { return newQueue(t) },
		Connect: func(_ context.Context, address string) (stream.Database[string, []byte], error) {
			parts := strings.Fields(address)
			return To(clusterAt(parts[0], parts[1]), parts[2], serde.String, serde.Bytes), nil
		},
		Unacceptable: []conformance.Message{
			{Key: "too-large", Value: make([]byte, pulsartest.MaxMessageSize+1)},
			{Key: "too-large-with-metadata", Value: make([]byte, pulsartest.MaxMessageSize-1)},
			{Key: "binary-header-name", Value: []byte("v"), Headers: map[string]string{"\xff": "v"}},
		},
	})
}

// A queue adapts a topic to the conformance suite.
type queue struct {
	*testTopic
	gate     *servertest.Gate // before the admin API
	consumer pulsargo.Consumer
	received map[string]bool // message IDs, because the consumer starts again after an outage
}

func newQueue(t *testing.T) *queue {
	topic := newTopic(t, 3)
	gate, err := servertest.NewGate(topic.WebPort())
	require.NoError(t, err)
	t.Cleanup(func() { _ = gate.Stop() })
	return &queue{testTopic: topic, gate: gate, received: map[string]bool{}}
}

func (q *queue) Address() string { return q.URL() + " http://" + q.gate.Address() + " " + q.name }

// Stop kills the broker, or else disconnects the bridge, which cannot connect again without the admin API.
func (q *queue) Stop() error {
	if q.consumer != nil {
		q.consumer.Close()
	}
	if q.consumer = nil; killsBroker {
		return q.Server.Stop()
	}
	defer q.admin("PUT", "/unload", "")
	return q.gate.Stop()
}

func (q *queue) Start() error { return errors.Join(q.Server.Start(), q.gate.Start()) }

func (q *queue) Publish(_ context.Context, messages []conformance.Message) error {
	var all []*pulsargo.ProducerMessage
	for _, m := range messages {
		properties := map[string]string{"event-id": m.ID}
		maps.Copy(properties, m.Headers)
		all = append(all, &pulsargo.ProducerMessage{Key: m.Key, Payload: m.Value, Properties: properties})
	}
	q.publish(pulsargo.ProducerOptions{BatchingMaxMessages: 7}, all...)
	return nil
}

func (q *queue) Receive(ctx context.Context) (messages []conformance.Message, err error) {
	if q.consumer == nil {
		if q.consumer, err = q.client.Subscribe(pulsargo.ConsumerOptions{Topic: q.name, SubscriptionName: subscription}); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	for {
		m, err := q.consumer.Receive(ctx)
		if err != nil {
			return messages, err
		} else if id := m.ID().String(); !q.received[id] {
			q.received[id] = true
			headers := m.Properties()
			messages = append(messages, conformance.Message{Key: m.Key(), Value: m.Payload(), ID: headers["event-id"], Headers: headers})
		}
	}
}
