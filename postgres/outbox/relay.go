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

// Relay publishes the events of an outbox, each once and those of an aggregate in order, until ctx ends. It goes on after any trouble
// that passes. What does not, as a topic that may not be written to, it returns: no event is left out.
//
// Of cfg it takes Brokers, Client, ID, Replication, TransactionTimeout and Logger. The ID, "outbox" unless set, names the relay: of
// those that run with one ID, one works and the others stand by. It is also the transactional id, and the name of a small topic,
// ID-relay, which says what is published.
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
		case lasts(err):
			return fmt.Errorf("outbox: %w", err)
		}
		r.log.Warn("the relay begins anew", "error", err)
		if sleep.For(ctx, time.Second) != nil {
			return nil
		}
	}
}

type relay struct {
	name        string
	from        Source
	log         *slog.Logger
	options     []kgo.Opt // of clients
	timeout     time.Duration
	replication int16
	numbers     numbers
	topics      *client.Catalog  // says how large a topic's records may be
	guard       *client.TxnGuard // of the session's producer
}

func newRelay(cfg stream.Config, from Source) *relay {
	r := &relay{
		name: cmp.Or(cfg.ID, "outbox"), from: from, log: cmp.Or(cfg.Logger, slog.Default()),
		options: append(slices.Clone(cfg.Client), kgo.SeedBrokers(cfg.Brokers...)),
		timeout: cmp.Or(cfg.TransactionTimeout, 30*time.Second), replication: cmp.Or(int16(cfg.Replication), -1),
	}
	r.numbers = numbers{topic: r.name + "-relay", options: r.options}
	return r
}

// session relays until something fails. What is in doubt then, the next session finds out, in this order: the claim keeps others from
// choosing batches, the producer's new epoch ends what is still under way, and then the last number is the truth.
func (r *relay) session(ctx context.Context) error {
	id, err := r.from.claim(ctx, r.name)
	if err != nil {
		return err
	}
	r.numbers.id = id
	asker, err := kgo.NewClient(r.options...)
	if err != nil {
		return err
	}
	defer asker.Close()
	admin := kadm.NewClient(asker)
	r.topics, r.guard = client.NewCatalog(admin), client.NewTxnGuard()
	producer, err := kgo.NewClient(append(slices.Clone(r.options), kgo.TransactionalID(r.name+"-relay"), kgo.TransactionTimeout(r.timeout),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)), kgo.ProducerBatchCompression(kgo.Lz4Compression(), kgo.NoCompression()),
		kgo.ProducerBatchMaxBytesFn(r.topics.MaxBytes), kgo.WithHooks(r.guard))...)
	if err != nil {
		return err
	}
	defer producer.Close()
	if err := r.numbers.create(ctx, admin, r.replication); err != nil {
		return err
	}
	if err := r.succeed(ctx, producer); err != nil {
		return err
	}
	published, err := r.numbers.last(ctx, admin)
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

// succeed ends what a producer before this one has left open. Brokers that cannot do that ask for patience, as long as that lasts.
func (r *relay) succeed(ctx context.Context, producer *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	if _, _, err := producer.ProducerID(ctx); err != nil {
		return fmt.Errorf("end what the relay before this one has left open: %w", err)
	}
	return nil
}

// publish writes a batch and its number in one transaction.
func (r *relay) publish(ctx context.Context, producer *kgo.Client, b batch) error {
	inTime, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	if err := r.meet(inTime, b); err != nil {
		return err
	}
	if err := r.guard.Begin(inTime, producer); err != nil {
		return err
	}
	if err := r.produce(inTime, producer, b); err != nil {
		abort(producer)
		return err
	}
	// A relay that is told to stop ends its transaction: those who read the topics would wait for that.
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.timeout)
	defer cancel()
	return producer.EndTransaction(ending, kgo.TryCommit)
}

// meet asks for the topics of a batch that are new.
func (r *relay) meet(ctx context.Context, b batch) error {
	var fresh []string
	for _, e := range b.events {
		if r.topics.Known(e.Topic) == nil && !slices.Contains(fresh, e.Topic) {
			fresh = append(fresh, e.Topic)
		}
	}
	return r.topics.Load(ctx, fresh...)
}

func (r *relay) produce(ctx context.Context, producer *kgo.Client, b batch) error {
	records := []*kgo.Record{r.numbers.record(b.number)}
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
			return &refusal{&b.events[i-1].Event, result.Err}
		}
		return result.Err
	}
	return nil
}

// write returns what has become of records. The client does not give up by itself what it has sent, since it cannot tell whether that has
// arrived: it is left alone with it, and closed, once ctx has ended.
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
		return nil, fmt.Errorf("the brokers do not answer what was written: %w", ctx.Err())
	}
}

// grace is what a producer has to end what it has begun.
const grace = 5 * time.Second

// abort ends a transaction that failed. Where that fails too, the next session does it, or the brokers after a while.
func abort(producer *kgo.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	if producer.AbortBufferedRecords(ctx) == nil {
		_ = producer.EndTransaction(ctx, kgo.TryAbort)
	}
}

// refusal is why an event was not written.
type refusal struct {
	event *Event
	err   error
}

func (r *refusal) Error() string {
	return fmt.Sprintf("event %s (%s of %s %s) cannot be written to topic %s: %v",
		r.event.ID, r.event.Type, r.event.Aggregate, r.event.AggregateID, r.event.Topic, r.err)
}

func (r *refusal) Unwrap() error { return r.err }

// lasts says whether an error stays until somebody changes something. The relay's own topic may have been created a moment ago; that
// of an event must exist.
func lasts(err error) bool {
	var refused *refusal
	var setting *settingError
	return errors.As(err, &setting) || client.Permanent(err) || errors.As(err, &refused) && errors.Is(err, kerr.UnknownTopicOrPartition)
}

func (e *stored) record() *kgo.Record {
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
