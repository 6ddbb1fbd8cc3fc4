package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/stream"
)

// Relay reads events from an outbox (see [Table]) and publishes them to Kafka until ctx is done. Each event is published exactly
// once, and the events of one aggregate (a business entity, such as an order) stay in order. Relay retries transient errors. It
// returns permanent errors, such as a missing Write ACL, rather than skipping an event.
//
// Relay uses the Brokers, Client, ID, Replication, TransactionTimeout and Logger fields of cfg. ID defaults to "outbox". Among
// relays with the same ID, one is active and the others stand by. The ID with the suffix "-relay" is both the Kafka transactional
// ID and the name of a small topic that records the relay's progress.
func Relay(ctx context.Context, cfg stream.Config, from Source) error {
	r := newRelay(cfg, from)
	defer func() {
		release, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		from.release(release)
	}()
	for {
		err := r.session(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case isPermanent(err):
			return fmt.Errorf("outbox: %w", err)
		}
		r.log.Warn("outbox relay failed; restarting it", "error", err)
		if sleep.For(ctx, time.Second) != nil {
			return nil
		}
	}
}

type relay struct {
	name        string
	from        Source
	log         *slog.Logger
	options     []kgo.Opt // Kafka client options
	timeout     time.Duration
	replication int16
	progress    progressLog
	topics      *client.Catalog  // provides the topics' size limits
	guard       *client.TxnGuard // of the session's producer
}

func newRelay(cfg stream.Config, from Source) *relay {
	r := &relay{
		name: cmp.Or(cfg.ID, "outbox"), from: from, log: cmp.Or(cfg.Logger, slog.Default()),
		options: append(slices.Clone(cfg.Client), kgo.SeedBrokers(cfg.Brokers...)),
		timeout: cmp.Or(cfg.TransactionTimeout, 30*time.Second), replication: cmp.Or(int16(cfg.Replication), -1),
	}
	r.progress = progressLog{topic: r.name + "-relay", options: r.options}
	return r
}

// session relays events until an error occurs. It first resolves any unknown outcome of the previous session, in this
// order: the claim stops other relays from choosing batches, the new producer epoch ends open transactions, and the
// last batch number in Kafka then shows what was published.
func (r *relay) session(ctx context.Context) error {
	id, err := r.from.claim(ctx, r.name)
	if err != nil {
		return err
	}
	r.progress.id = id
	adminClient, err := kgo.NewClient(r.options...)
	if err != nil {
		return err
	}
	defer adminClient.Close()
	admin := kadm.NewClient(adminClient)
	r.topics, r.guard = client.NewCatalog(admin), client.NewTxnGuard()
	producer, err := kgo.NewClient(append(slices.Clone(r.options), kgo.TransactionalID(r.name+"-relay"), kgo.TransactionTimeout(r.timeout),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)), kgo.ProducerBatchCompression(kgo.Lz4Compression(), kgo.NoCompression()),
		kgo.ProducerBatchMaxBytesFn(r.topics.MaxBytes), kgo.WithHooks(r.guard))...)
	if err != nil {
		return err
	}
	defer producer.Close()
	if err := r.progress.create(ctx, admin, r.replication); err != nil {
		return err
	}
	if err := r.initProducer(ctx, producer); err != nil {
		return err
	}
	published, err := r.progress.last(ctx, admin)
	if err == nil {
		r.log.Info("relaying events", "relay", r.name, "batches_so_far", published)
	}
	for err == nil {
		var b batch
		if b, err = r.from.next(ctx, published); err == nil {
			err = r.publish(ctx, producer, b)
			published = b.number
		}
	}
	return err
}

// initProducer fences the previous producer and ends its open transaction. The timeout is needed because franz-go would
// retry indefinitely.
func (r *relay) initProducer(ctx context.Context, producer *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	if _, _, err := producer.ProducerID(ctx); err != nil {
		return fmt.Errorf("initialize the transactional producer: %w", err)
	}
	return nil
}

// publish writes a batch and its number in one transaction.
func (r *relay) publish(ctx context.Context, producer *kgo.Client, b batch) error {
	inTime, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	if err := r.loadTopics(inTime, b); err != nil {
		return err
	}
	if err := r.guard.Begin(inTime, producer); err != nil {
		return err
	}
	if err := r.produce(inTime, producer, b); err != nil {
		abort(producer)
		return err
	}
	// Commit even during shutdown, because an open transaction would block consumers.
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.timeout)
	defer cancel()
	return producer.EndTransaction(ending, kgo.TryCommit)
}

// loadTopics fetches the metadata of the batch's topics that are not cached yet.
func (r *relay) loadTopics(ctx context.Context, b batch) error {
	var fresh []string
	for _, e := range b.events {
		if r.topics.Known(e.Topic) == nil && !slices.Contains(fresh, e.Topic) {
			fresh = append(fresh, e.Topic)
		}
	}
	return r.topics.Load(ctx, fresh...)
}

func (r *relay) produce(ctx context.Context, producer *kgo.Client, b batch) error {
	records := []*kgo.Record{r.progress.record(b.number)}
	for i := range b.events {
		records = append(records, b.events[i].record())
	}
	results, err := write(ctx, producer, records)
	if err != nil {
		return err
	}
	for _, result := range results {
		if result.Err == nil {
			continue
		}
		if i := slices.Index(records, result.Record); i > 0 {
			return &publishError{&b.events[i-1].Event, result.Err}
		}
		return result.Err
	}
	return nil
}

// write produces records and returns their results. An idempotent producer cannot cancel in-flight records, so write
// abandons them a grace period after ctx is done; the session then closes the client.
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

// grace is how long the producer may take to finish or abort in-flight work.
const grace = 5 * time.Second

// abort aborts a failed transaction. If that fails too, the next session or the transaction timeout aborts it.
func abort(producer *kgo.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	if producer.AbortBufferedRecords(ctx) == nil {
		_ = producer.EndTransaction(ctx, kgo.TryAbort)
	}
}

// publishError identifies an event that could not be produced.
type publishError struct {
	event *Event
	err   error
}

func (r *publishError) Error() string {
	return fmt.Sprintf("event %s (%s of %s %s) cannot be written to topic %s: %v",
		r.event.ID, r.event.Type, r.event.Aggregate, r.event.AggregateID, r.event.Topic, r.err)
}

func (r *publishError) Unwrap() error { return r.err }

// isPermanent reports whether err needs operator action. An unknown topic is permanent only for events, because the
// progress topic may just have been created.
func isPermanent(err error) bool {
	var rejected *publishError
	var setting *settingError
	return errors.As(err, &setting) || client.Permanent(err) || errors.As(err, &rejected) && errors.Is(err, kerr.UnknownTopicOrPartition)
}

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
