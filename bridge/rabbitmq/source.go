package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/runtime/ingest"
	"github.com/weirstream/weir/stream"
)

const (
	defaultPrefetch = 2000
	maxBatchRecords = 10_000
	maxBatchBytes   = 8 << 20
	// deliveryCountWarning is half of the default delivery limit of quorum queues.
	deliveryCountWarning = 10
)

// From returns a source for [stream.Ingest] that copies the messages of a classic or quorum queue to a Kafka topic, at least once. It
// acknowledges messages after their Kafka transaction has committed. A record's key is the routing key, unless [Key] or the header
// weir-key gives another. Its event-id header defaults to the message ID, if the publisher set one.
//
// The first copies of the messages of one key keep their order only if the queue has a single active consumer
// (x-single-active-consumer) and no priorities.
//
// A quorum queue drops a message that exceeds its delivery limit, 20 by default, and each restart of the source counts as a delivery
// of the messages that it holds. It therefore takes redelivered messages one at a time, so that one which stops Ingest is the only one
// to reach the limit. Give the queue a dead-letter exchange, or disable the limit.
func From(dial Dialer, queue, topic string, opts ...FromOption) stream.Source {
	s := &source{dial: dial, queue: queue, topic: topic, monitor: newPool(dial, 1, nil)}
	s.prefetch = defaultPrefetch
	for _, opt := range opts {
		opt(&s.fromSettings)
	}
	return s
}

// A FromOption is an option for [From].
type FromOption func(*fromSettings)

type fromSettings struct {
	key      func(amqp.Delivery) []byte
	prefetch int
}

// Key makes [From] use the result of f instead of the routing key as the record key. The header weir-key takes precedence. If f
// panics, the message follows the error policy.
func Key(f func(amqp.Delivery) []byte) FromOption { return func(s *fromSettings) { s.key = f } }

// Prefetch sets how many unacknowledged messages [From] holds in memory, from 1 to 65,535. The default is 2,000. RabbitMQ cannot limit
// their total size. If they exceed an eighth of Config.MemoryLimit, the source reconnects, and from then on holds fewer.
func Prefetch(n int) FromOption { return func(s *fromSettings) { s.prefetch = n } }

// source implements stream.Source. The fields from link on belong to the goroutine of Ingest.
type source struct {
	fromSettings
	dial         Dialer
	queue, topic string
	monitor      *pool // for Lag

	link       *link
	deliveries <-chan amqp.Delivery
	memory     *prefetchMemory
	unacked    uint64 // delivery tag of the last message of the current batch, or 0
	warned     bool   // about the delivery count, since Open
	cautious   bool   // the consumer is cautiousConsumer
	counted    bool   // the queue has counted an earlier delivery of the last message
}

// The source starts with a consumer whose prefetch count is 1. It changes to the full count after the first message that a quorum queue
// has not delivered before. That takes a second consumer, because the count of an existing one is fixed.
const cautiousConsumer, fullConsumer = "weir-cautious", "weir"

func (s *source) validate() error {
	switch {
	case s.queue == "" || len(s.queue) > maxShortText:
		return fmt.Errorf("invalid RabbitMQ queue name %q: it must have 1 to %d bytes", s.queue, maxShortText)
	case s.topic == "":
		return errors.New("the topic name is empty; pass one to rabbitmq.From")
	case s.prefetch < 1 || s.prefetch > math.MaxUint16:
		return fmt.Errorf("invalid rabbitmq.Prefetch %d: it must be from 1 to %d", s.prefetch, math.MaxUint16)
	}
	return nil
}

func (s *source) Open(ctx context.Context, _ []byte) error {
	if err := s.validate(); err != nil {
		return stream.Permanent(err)
	}
	if s.memory != nil && s.memory.fitting.Load() > 0 {
		s.prefetch = int(s.memory.fitting.Load())
	}
	buffered, memory := make(chan amqp.Delivery, 1), &prefetchMemory{limit: ingest.MemoryLimit(ctx) / 8}
	s.memory = memory
	l, err := connect(ctx, s.dial, func(l *link) error { return s.consume(l, cautiousConsumer, buffered, memory) })
	if err != nil {
		return err
	}
	s.link, s.deliveries, s.unacked, s.warned, s.cautious = l, buffered, 0, false, true
	return nil
}

// prefetchFully replaces the cautious consumer, whose message is not acknowledged yet, so that no other is on its way to it.
func (s *source) prefetchFully(ctx context.Context) error {
	l, buffered, memory := s.link, make(chan amqp.Delivery, s.prefetch), s.memory
	s.deliveries, s.cautious = buffered, false
	return l.run(ctx, func() error {
		if err := s.consume(l, fullConsumer, buffered, memory); err != nil {
			return err
		}
		return l.channel.Cancel(cautiousConsumer, false)
	})
}

// consume forwards the queue's messages to buffered, and closes it when the consumer ends. Its capacity is the prefetch count, so sending
// to it never blocks. The client's own channel is unbuffered, so Next could not tell from it how many messages have arrived.
func (s *source) consume(l *link, consumer string, buffered chan<- amqp.Delivery, memory *prefetchMemory) error {
	if err := l.channel.Qos(cap(buffered), 0, false); err != nil {
		return fmt.Errorf("cannot set the prefetch count for RabbitMQ queue %s: %w", s.queue, err)
	}
	// The priority is the default. It is given because streams reject it, and a consumer of a stream would skip what it has missed.
	deliveries, err := l.channel.Consume(s.queue, consumer, false, false, false, false, amqp.Table{"x-priority": int32(0)})
	if hasCode(err, amqp.PreconditionFailed) {
		return stream.Permanent(fmt.Errorf("cannot consume from RabbitMQ queue %s, which must be a classic or quorum queue: %w", s.queue, err))
	}
	if err != nil { // a missing queue is not permanent, because a queue on a stopped node is reported in the same way
		return fmt.Errorf("cannot consume from RabbitMQ queue %s: %w", s.queue, err)
	}
	go func() {
		defer close(buffered)
		for d := range deliveries {
			if !memory.admits(&d, len(buffered)) {
				l.abort() // nothing else stops the server, and the client queues without a limit
				return
			}
			buffered <- d
		}
	}()
	return nil
}

// A prefetchMemory counts the bytes of one connection's messages that wait for Next. It is safe for concurrent use.
type prefetchMemory struct {
	limit int64
	used  atomic.Int64
	// fitting is the next prefetch count, or 0 while the limit holds. It at least halves, so that the reconnections of a source stay
	// well below the delivery limit of a quorum queue.
	fitting atomic.Int64
}

func (m *prefetchMemory) admits(d *amqp.Delivery, waiting int) bool {
	if m.used.Add(int64(len(d.Body))) > m.limit && waiting > 0 {
		m.fitting.Store(int64(max(waiting/2, 1)))
		return false
	}
	return true
}

// explain adds the reason to an error of a connection that the source has closed itself.
func (m *prefetchMemory) explain(err error) error {
	if n := m.fitting.Load(); n > 0 {
		return fmt.Errorf("the prefetched messages exceeded %d MiB, an eighth of the memory limit, so the source reconnects and "+
			"prefetches %d; set rabbitmq.Prefetch to that, to avoid this after a restart: %w", m.limit>>20, n, err)
	}
	return err
}

func (s *source) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	var d amqp.Delivery
	var open bool
	select {
	case d, open = <-s.deliveries:
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	if !open || s.link.channel.IsClosed() { // the server has requeued the buffered messages
		err := s.link.cause(errors.New("the server canceled the consumer; the queue may have been deleted"))
		return nil, nil, fmt.Errorf("cannot receive from RabbitMQ queue %s: %w", s.queue, s.memory.explain(err))
	}
	records, size := make([]*kgo.Record, 0, min(1+len(s.deliveries), maxBatchRecords)), 0
	for {
		s.memory.used.Add(-int64(len(d.Body)))
		s.checkDeliveryCount(ctx, &d)
		r := s.record(&d)
		records, size, s.unacked = append(records, r), size+recordSize(r), d.DeliveryTag
		if len(s.deliveries) == 0 || len(records) == maxBatchRecords || size >= maxBatchBytes {
			return records, nil, nil
		}
		d = <-s.deliveries
	}
}

func recordSize(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

// record converts a delivery. It must not panic, or one message would crash every instance until the queue drops it.
func (s *source) record(d *amqp.Delivery) (r *kgo.Record) {
	m := incoming(d)
	if s.key != nil {
		defer func() {
			if p := recover(); p != nil {
				r = stream.Rejected(m.Record(s.topic), fmt.Errorf("the function of rabbitmq.Key panicked: %v", p))
			}
		}()
		m.Key = s.key(*d)
	}
	return m.Record(s.topic)
}

func (s *source) checkDeliveryCount(ctx context.Context, d *amqp.Delivery) {
	if s.counted = false; !d.Redelivered {
		return
	}
	count, _ := d.Headers["x-delivery-count"].(int64)
	if s.counted = count > 0; count >= deliveryCountWarning && !s.warned {
		s.warned = true
		stream.IngestLogger(ctx).Warn("RabbitMQ has redelivered a message many times; a quorum queue drops it at the delivery limit "+
			"unless the queue has a dead-letter exchange; give it one, and check the log for an error that keeps restarting this source",
			"queue", s.queue, "deliveries", count)
	}
}

func (s *source) Ack(ctx context.Context) error {
	l, tag := s.link, s.unacked
	if s.unacked = 0; tag == 0 { // tag 0 would acknowledge every prefetched message
		return nil
	}
	var err error
	if s.cautious && !s.counted {
		err = s.prefetchFully(ctx)
	}
	if err == nil {
		err = l.run(ctx, func() error { return l.channel.Ack(tag, true) })
	}
	if err != nil {
		return fmt.Errorf("cannot acknowledge messages of RabbitMQ queue %s, so they will be delivered again: %w", s.queue,
			s.memory.explain(l.cause(err)))
	}
	return nil
}

func (s *source) Close() error {
	if s.link != nil {
		s.link.close()
	}
	s.link, s.deliveries = nil, nil
	return nil
}

// Lag implements [stream.LagReporter]. RabbitMQ does not count prefetched messages.
func (s *source) Lag(ctx context.Context) (stream.SourceLag, error) {
	if err := s.validate(); err != nil {
		return stream.SourceLag{}, err
	}
	var queue amqp.Queue
	err := s.monitor.use(ctx, func(l *link) (err error) {
		queue, err = l.channel.QueueDeclarePassive(s.queue, false, false, false, false, nil)
		return err
	})
	if err != nil {
		return stream.SourceLag{}, fmt.Errorf("cannot read the length of RabbitMQ queue %s: %w", s.queue, err)
	}
	return stream.SourceLag{Messages: int64(queue.Messages), Bytes: -1, RetainedBytes: -1, Oldest: -1}, nil
}
