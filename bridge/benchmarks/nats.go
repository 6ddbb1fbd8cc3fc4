package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/test/natstest"
	"github.com/weirstream/weir/bridge/internal/test/throughput"
	"github.com/weirstream/weir/bridge/nats"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func init() {
	brokers["nats"] = natsBroker("", jetstream.StreamConfig{})
	brokers["nats-work-queue"] = natsBroker(throughput.IntoKafka, jetstream.StreamConfig{Retention: jetstream.WorkQueuePolicy})
	brokers["nats-exactly-once"] = natsBroker(throughput.OutOfKafka, jetstream.StreamConfig{AllowAtomicPublish: true})
}

func natsBroker(direction string, cfg jetstream.StreamConfig) throughput.Broker {
	return throughput.Broker{Messages: 200_000, Direction: direction, Launch: func() (throughput.Server, error) {
		s, err := natstest.Launch(natstest.Options{})
		return &natsServer{Server: s, config: cfg}, err
	}}
}

type natsServer struct {
	*natstest.Server
	config jetstream.StreamConfig
	last   *natsQueue
}

// NewQueue first removes the previous stream, so that every run finds the server equally loaded.
func (s *natsServer) NewQueue(ctx context.Context, name string) (throughput.Queue, error) {
	if s.last != nil {
		if err := s.last.js.DeleteStream(ctx, s.last.config.Name); err != nil {
			return nil, err
		}
		s.last.js.Conn().Close()
	}
	js, err := natstest.Connect(s.URL())
	if err != nil {
		return nil, err
	}
	s.last = &natsQueue{js: js, config: s.config}
	s.last.config.Name, s.last.config.Subjects = name, []string{natsSubject, "positions.>"}
	_, err = js.CreateStream(ctx, s.last.config)
	return s.last, err
}

func (s *natsServer) Close() {
	if s.last != nil {
		s.last.js.Conn().Close()
	}
	s.Server.Close()
}

const (
	natsSubject  = "orders"
	natsPrefetch = 10_000 // as in the bridge
)

type natsQueue struct {
	js       jetstream.JetStream
	config   jetstream.StreamConfig
	sent     int
	received chan jetstream.Msg // nil before the first call of receive
}

func (q *natsQueue) Source(topic string) stream.Source { return nats.From(q.js, q.config.Name, topic) }

func (q *natsQueue) Sink() stream.Database[string, []byte] {
	if q.config.AllowAtomicPublish {
		return nats.To(q.js, natsSubject, serde.String, serde.Bytes, nats.ExactlyOnce("positions"))
	}
	return nats.To(q.js, natsSubject, serde.String, serde.Bytes)
}

func natsMessage(r *kgo.Record) *natsgo.Msg {
	m := &natsgo.Msg{Subject: natsSubject, Data: r.Value, Header: natsgo.Header{mapping.KeyHeader: {string(r.Key)}}}
	for _, h := range r.Headers {
		m.Header.Add(h.Key, string(h.Value))
	}
	return m
}

func (q *natsQueue) Send(ctx context.Context, records []*kgo.Record) error {
	if q.config.AllowAtomicPublish {
		return q.sendBatches(ctx, records)
	}
	acks := make([]jetstream.PubAckFuture, len(records))
	for i, r := range records {
		var err error
		q.sent++
		acks[i], err = q.js.PublishMsgAsync(natsMessage(r), jetstream.WithMsgID(strconv.Itoa(q.sent)), jetstream.WithStallWait(time.Minute))
		if err != nil {
			return err
		}
	}
	return natstest.AwaitAcks(ctx, acks)
}

// sendBatches publishes atomic batches of the largest size, and waits for the commit of each.
func (q *natsQueue) sendBatches(ctx context.Context, records []*kgo.Record) error {
	const size = 1000
	var id string
	for i, r := range records {
		if i%size == 0 {
			id = rand.Text()
		}
		m := natsMessage(r)
		m.Header.Set("Nats-Batch-Id", id)
		m.Header.Set("Nats-Batch-Sequence", strconv.Itoa(i%size+1))
		var err error
		if i%size == size-1 || i == len(records)-1 {
			m.Header.Set("Nats-Batch-Commit", "1")
			_, err = q.js.PublishMsg(ctx, m)
		} else {
			err = q.js.Conn().PublishMsg(m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// consume starts to read ahead, as the bridge does.
func (q *natsQueue) consume(ctx context.Context) error {
	cfg := jetstream.ConsumerConfig{
		FilterSubject: natsSubject, AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, InactiveThreshold: time.Minute,
	}
	if q.config.Retention == jetstream.WorkQueuePolicy {
		cfg = jetstream.ConsumerConfig{Durable: "plain", MaxAckPending: 2 * natsPrefetch}
	}
	consumer, err := q.js.CreateConsumer(ctx, q.config.Name, cfg)
	if err != nil {
		return err
	}
	q.received = make(chan jetstream.Msg, natsPrefetch)
	_, err = consumer.Consume(func(m jetstream.Msg) { q.received <- m }, jetstream.PullMaxMessages(natsPrefetch/2))
	return err
}

func (q *natsQueue) Receive(ctx context.Context) (records []*kgo.Record, ack func() error, _ error) {
	if q.received == nil {
		if err := q.consume(ctx); err != nil {
			return nil, nil, fmt.Errorf("cannot consume the stream: %w", err)
		}
	}
	var batch []jetstream.Msg
	select {
	case m := <-q.received:
		batch = append(batch, m)
	case <-time.After(time.Second):
		return nil, nil, ctx.Err()
	}
	for len(q.received) > 0 && len(batch) < natsPrefetch {
		batch = append(batch, <-q.received)
	}
	for _, m := range batch {
		r := &kgo.Record{Key: []byte(m.Headers().Get(mapping.KeyHeader)), Value: m.Data()}
		for name, values := range m.Headers() {
			if name != mapping.KeyHeader && !strings.HasPrefix(name, "Nats-") {
				r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(values[0])})
			}
		}
		records = append(records, r)
	}
	return records, func() (err error) {
		for i := 0; i < len(batch) && err == nil && q.config.Retention == jetstream.WorkQueuePolicy; i++ {
			err = batch[i].Ack()
		}
		return err
	}, nil
}
