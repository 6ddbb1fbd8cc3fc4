package kafka_test

import (
	"context"
	"crypto/rand"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/kafka"
	"github.com/weirstream/weir/internal/test/kit/conformance"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func TestSourceConformance(t *testing.T) {
	t.Parallel()
	var other otherCluster
	conformance.TestSource(t, conformance.Source{
		Guarantee: conformance.Guarantee{ExactlyOnce: true, Ordered: true},
		Setup:     func(sub *testing.T, _ string) conformance.Publisher { return other.newTopic(t, sub, nil) },
		Connect: func(_ context.Context, address, topic string) (stream.Source, error) {
			broker, otherTopic, _ := strings.Cut(address, " ")
			return kafka.From(kafka.Cluster{Brokers: []string{broker}}, otherTopic, topic), nil
		},
	})
}

func TestSinkConformance(t *testing.T) {
	t.Parallel()
	var other otherCluster
	conformance.TestSink(t, conformance.Sink{
		Guarantee: conformance.Guarantee{Ordered: true},
		Setup: func(sub *testing.T) conformance.Receiver {
			return other.newTopic(t, sub, map[string]string{"max.message.bytes": "100000"})
		},
		Connect: func(_ context.Context, address string) (stream.Database[string, []byte], error) {
			broker, otherTopic, _ := strings.Cut(address, " ")
			return kafka.To(kafka.Cluster{Brokers: []string{broker}}, otherTopic, serde.String, serde.Bytes), nil
		},
		Unacceptable: []conformance.Message{{Key: "too-large", Value: make([]byte, 100_000)}},
	})
}

// An otherCluster is a real broker in thorough runs. Otherwise it is an embedded one, whose connections are dropped.
type otherCluster struct {
	address     string
	stop, start func() error
}

func (c *otherCluster) launch(t *testing.T) {
	if tier.Thorough() {
		broker := kafkatest.Start(t)
		c.address, c.stop, c.start = broker.Addr(), broker.Kill9, broker.Restart
		return
	}
	listener := &closableListener{}
	c.address = kafkatest.Fake(t, kfake.ListenFn(listener.listen)).ListenAddrs()[0]
	c.stop, c.start = func() error { return listener.setDown(true) }, func() error { return listener.setDown(false) }
}

// A closableListener drops all connections while it is down.
type closableListener struct {
	net.Listener
	mu       sync.Mutex
	isDown   bool
	accepted []net.Conn
}

func (l *closableListener) listen(network, address string) (_ net.Listener, err error) {
	l.Listener, err = net.Listen(network, address)
	return l, err
}

func (l *closableListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.accepted = append(l.accepted, conn); l.isDown {
		conn.Close()
	}
	return conn, nil
}

func (l *closableListener) setDown(down bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, conn := range l.accepted {
		conn.Close()
	}
	l.isDown, l.accepted = down, nil
	return nil
}

type otherTopic struct {
	*otherCluster
	name   string
	client *kgo.Client
}

// newTopic creates a topic for the subtest sub. The cluster lasts as long as t.
func (c *otherCluster) newTopic(t, sub *testing.T, configs map[string]string) otherTopic {
	if c.address == "" {
		c.launch(t)
	}
	name, brokers := rand.Text(), []string{c.address}
	kafkatest.CreateTopic(sub, brokers, name, 3, configs)
	return otherTopic{c, name, kafkatest.NewClient(sub, brokers, kgo.DefaultProduceTopic(name), kgo.FetchMaxWait(500*time.Millisecond))}
}

func (o otherTopic) Address() string { return o.address + " " + o.name }
func (o otherTopic) Stop() error     { return o.stop() }
func (o otherTopic) Start() error    { return o.start() }

func (o otherTopic) Publish(ctx context.Context, messages []conformance.Message) error {
	var records []*kgo.Record
	for _, m := range messages {
		r := &kgo.Record{Key: []byte(m.Key), Value: m.Value, Headers: []kgo.RecordHeader{{Key: "event-id", Value: []byte(m.ID)}}}
		for name, value := range m.Headers {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
		}
		records = append(records, r)
	}
	return o.client.ProduceSync(ctx, records...).FirstErr()
}

func (o otherTopic) Receive(ctx context.Context) (messages []conformance.Message, _ error) {
	if len(o.client.GetConsumeTopics()) == 0 {
		o.client.AddConsumeTopics(o.name)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	fetches := o.client.PollFetches(ctx)
	for r := range fetches.RecordsAll() {
		m := conformance.Message{Key: string(r.Key), Value: r.Value, Headers: map[string]string{}}
		for _, h := range r.Headers {
			m.Headers[h.Key] = string(h.Value)
		}
		m.ID = m.Headers["event-id"]
		messages = append(messages, m)
	}
	return messages, fetches.Err()
}
