package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// grace is how long the producer may take to finish or abort in-flight work.
const grace = 5 * time.Second

// publisher is a transactional producer for one identity. It must not be used after an error.
//
// Without transaction.version 2, successive transactions share a producer epoch, so a request that arrives late could
// act on the next transaction. A publisher therefore begins no transaction while an EndTxn of its epoch is unanswered,
// and aborts by bumping the epoch.
type publisher struct {
	kafka     *cluster
	id        identity
	producer  *kgo.Client
	guard     *client.TxnGuard
	published int64 // number of the last batch in Kafka
}

// startPublisher fences the identity's previous producer, ends its open transaction, and then reads its progress.
func (c *cluster) startPublisher(ctx context.Context, id identity) (p *publisher, err error) {
	p = &publisher{kafka: c, id: id, guard: client.NewTxnGuard()}
	p.producer, err = kgo.NewClient(append(clientOptions(c.cfg),
		kgo.TransactionalID(id.kafkaName()), kgo.TransactionTimeout(c.cfg.TransactionTimeout), kgo.WithHooks(p.guard),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)), kgo.ProducerBatchMaxBytesFn(c.batchLimit))...)
	if err != nil {
		return nil, err
	}
	if err = p.init(ctx); err == nil {
		p.published, err = c.lastPublished(ctx, id)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *publisher) close() { p.producer.Close() }

// init obtains a new producer epoch. The timeout is needed because franz-go would retry indefinitely.
func (p *publisher) init(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.kafka.cfg.TransactionTimeout)
	defer cancel()
	id, _, err := p.producer.ProducerID(ctx)
	switch {
	case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		return fmt.Errorf("the relay needs the Write ACL on transactional ID %s: %w", p.id.kafkaName(), err)
	case err != nil:
		err = client.Explain(ctx, p.kafka.admin, &client.Config{TransactionTimeout: p.kafka.cfg.TransactionTimeout}, err)
		return fmt.Errorf("initialize the transactional producer %s: %w", p.id.kafkaName(), err)
	case id < 0: // franz-go would continue without transactions
		return fmt.Errorf("the relay needs Kafka transactions, but the brokers do not offer InitProducerId: %w", kerr.UnsupportedVersion)
	}
	return nil
}

// publish writes a batch and its number in one transaction.
func (p *publisher) publish(ctx context.Context, b batch) error {
	timeout := p.kafka.cfg.TransactionTimeout
	inTime, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := p.kafka.loadLimits(inTime, b); err != nil {
		return err
	}
	if err := p.guard.Begin(inTime, p.producer); err != nil {
		return err
	}
	err := p.produce(inTime, b)
	if err == nil {
		// Commit even during shutdown, because an open transaction would block consumers.
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		err = p.producer.EndTransaction(ending, kgo.TryCommit)
	}
	switch {
	case err == nil:
		p.published = b.number
	case !errors.Is(err, kerr.ProducerFenced) && !errors.Is(err, kerr.InvalidProducerEpoch): // fencing has ended the transaction
		p.abort()
	}
	return err
}

// abort ends a failed transaction, so that it does not block consumers. If that fails too, the next session or the
// transaction timeout ends it.
func (p *publisher) abort() {
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	_ = client.AbortByEpochBump(ctx, p.producer)
}

func (p *publisher) produce(ctx context.Context, b batch) error {
	records := append(make([]*kgo.Record, 0, 1+len(b.events)), progressRecord(p.id, b.number))
	for i := range b.events {
		records = append(records, b.events[i].record())
	}
	results, err := write(ctx, p.producer, records)
	if err != nil {
		return err
	}
	// One rejected record can fail the others, so prefer an error that needs action.
	var first error
	for _, result := range results {
		if result.Err == nil || first != nil && !client.Permanent(result.Err) {
			continue
		}
		if i := slices.Index(records, result.Record); i > 0 {
			first = &publishError{&b.events[i-1].Event, result.Err}
		} else {
			first = progressTopicError("write", p.id.kafkaName(), result.Err)
		}
		if isPermanent(first) {
			break
		}
	}
	return first
}

// write produces records and returns their results. An idempotent producer cannot cancel in-flight records, so write
// abandons them a grace period after ctx is done; the caller then closes the client.
func write(ctx context.Context, producer *kgo.Client, records []*kgo.Record) (kgo.ProduceResults, error) {
	written := make(chan kgo.ProduceResults, 1)
	go func() { written <- producer.ProduceSync(ctx, records...) }()
	select {
	case results := <-written:
		return results, nil
	case <-ctx.Done():
	}
	select {
	case results := <-written:
		return results, nil
	case <-time.After(grace):
		return nil, fmt.Errorf("no response to produce requests: %w", ctx.Err())
	}
}

// publishError identifies an event that could not be produced.
type publishError struct {
	event *Event
	err   error
}

func (r *publishError) Error() string {
	remedy := ""
	switch {
	case errors.Is(r.err, kerr.TopicAuthorizationFailed):
		remedy = "; the relay needs the Write ACL on every event topic"
	case errors.Is(r.err, kerr.UnknownTopicOrPartition):
		remedy = "; create the topic"
	case errors.Is(r.err, kerr.MessageTooLarge):
		remedy = "; check the topic's max.message.bytes, the client's batch and request size limits, and the DescribeConfigs ACL"
	}
	return fmt.Sprintf("event %s (%s) cannot be written to topic %s: %v%s", r.event.ID, r.event.describe(), r.event.Topic, r.err, remedy)
}

func (r *publishError) Unwrap() error { return r.err }

func (e *storedEvent) record() *kgo.Record {
	r := &kgo.Record{Topic: e.Topic, Key: []byte(e.AggregateID), Value: e.Payload, Timestamp: e.at, Headers: slices.Clone(e.Headers)}
	for _, h := range []struct{ key, value string }{
		{IDHeader, e.ID.String()}, {TypeHeader, e.Type}, {TenantHeader, e.Tenant}, {AggregateHeader, e.Aggregate},
		{VersionHeader, strconv.FormatInt(e.Version, 10)}, {CorrelationHeader, e.Correlation}, {CausationHeader, e.Causation},
	} {
		if h.value != "" {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.key, Value: []byte(h.value)})
		}
	}
	return r
}
