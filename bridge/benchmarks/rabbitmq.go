package main

import (
	"context"
	"errors"
	"strconv"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/test/rabbitmqtest"
	"github.com/weirstream/weir/bridge/internal/test/throughput"
	"github.com/weirstream/weir/bridge/rabbitmq"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const rabbitPrefetch = 2000 // as in the bridge

func init() {
	brokers["rabbitmq"] = throughput.Broker{Messages: 50_000, Launch: func() (throughput.Server, error) {
		s, err := rabbitmqtest.Launch()
		return &rabbitServer{Server: s}, err
	}}
}

type rabbitServer struct {
	*rabbitmqtest.Server
	last *rabbitQueue
}

// NewQueue declares a quorum queue. It first removes the previous one, so that every run finds the server equally loaded.
func (s *rabbitServer) NewQueue(_ context.Context, name string) (throughput.Queue, error) {
	if s.last != nil {
		_, err := s.last.channel.QueueDelete(s.last.name, false, false, false)
		if err := errors.Join(err, s.last.conn.Close()); err != nil {
			return nil, err
		}
	}
	conn, err := amqp.Dial(s.URL())
	if err != nil {
		return nil, err
	}
	q := &rabbitQueue{url: s.URL(), name: name, conn: conn}
	if q.channel, err = conn.Channel(); err != nil {
		return nil, err
	}
	s.last, q.returns = q, q.channel.NotifyReturn(make(chan amqp.Return, 1))
	_, err = q.channel.QueueDeclare(name, true, false, false, false, amqp.Table{"x-queue-type": "quorum"})
	return q, errors.Join(err, q.channel.Confirm(false), q.channel.Qos(rabbitPrefetch, 0, false))
}

type rabbitQueue struct {
	url, name string
	conn      *amqp.Connection
	channel   *amqp.Channel
	returns   chan amqp.Return
	sent      int
	received  chan amqp.Delivery // nil before the first call of receive
}

func (q *rabbitQueue) Source(topic string) stream.Source {
	return rabbitmq.From(rabbitmq.URL(q.url), q.name, topic)
}

func (q *rabbitQueue) Sink() stream.Database[string, []byte] {
	return rabbitmq.To(rabbitmq.URL(q.url), "", serde.String, serde.Bytes,
		rabbitmq.RoutingKey(func([]byte, stream.Headers) string { return q.name }))
}

func (q *rabbitQueue) Send(ctx context.Context, records []*kgo.Record) (err error) {
	confirms := make([]*amqp.DeferredConfirmation, len(records))
	for i, r := range records {
		q.sent++
		m := amqp.Publishing{
			DeliveryMode: amqp.Persistent, MessageId: strconv.Itoa(q.sent), Body: r.Value, Headers: amqp.Table{mapping.KeyHeader: string(r.Key)},
		}
		for _, h := range r.Headers {
			m.Headers[h.Key] = string(h.Value)
		}
		if confirms[i], err = q.channel.PublishWithDeferredConfirm("", q.name, true, false, m); err != nil {
			return err
		}
	}
	for _, confirm := range confirms {
		if ok, err := confirm.WaitContext(ctx); !ok || len(q.returns) > 0 {
			return errors.Join(errors.New("RabbitMQ did not accept a message"), err)
		}
	}
	return nil
}

// consume starts to read ahead, as the bridge does.
func (q *rabbitQueue) consume() error {
	deliveries, err := q.channel.Consume(q.name, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	q.received = make(chan amqp.Delivery, rabbitPrefetch)
	go func() {
		for d := range deliveries {
			q.received <- d
		}
	}()
	return nil
}

func (q *rabbitQueue) Receive(ctx context.Context) (records []*kgo.Record, ack func() error, _ error) {
	if q.received == nil {
		if err := q.consume(); err != nil {
			return nil, nil, err
		}
	}
	var d amqp.Delivery
	select {
	case d = <-q.received:
	case <-time.After(time.Second):
		return nil, nil, ctx.Err()
	}
	for ; ; d = <-q.received {
		r := &kgo.Record{Value: d.Body}
		for name, value := range d.Headers {
			if text, _ := value.(string); name == mapping.KeyHeader {
				r.Key = []byte(text)
			} else {
				r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(text)})
			}
		}
		if records = append(records, r); len(q.received) == 0 {
			return records, func() error { return d.Ack(true) }, nil
		}
	}
}
