package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/stream"
)

// Relay reads events from an outbox (see [Table]) and publishes them to Kafka until ctx is done. Each event is published exactly
// once, and the events of one aggregate (a business entity, such as an order) stay in order. Relay retries transient errors. It
// returns permanent errors, such as a missing Write ACL, rather than skipping an event.
//
// Among the relays of one outbox, one is active and the others stand by, whatever their IDs. See [Ready] for probes.
//
// Relay uses the Brokers, Client, ID, Instance, Replication, InternalTopicConfig, TransactionTimeout, Logger and Metrics fields
// of cfg. ID defaults to "outbox". The ID with the suffix "-relay" is both the Kafka transactional ID and the name of a small topic
// that records the relay's progress.
func Relay(ctx context.Context, cfg stream.Config, from Source) error {
	r := newRelay(cfg, from)
	if err := errors.Join(from.validate(), checkClientOptions(r.cfg), topics.CheckOverrides(cfg.InternalTopicConfig)); err != nil {
		from.status().fail(err)
		return fmt.Errorf("outbox: %w", err)
	}
	from.status().fail(errNotStarted)
	defer r.metrics.start(ctx, cfg, r.log)()
	defer func() {
		release, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
		defer cancel()
		from.release(release)
	}()
	err := r.run(ctx)
	from.status().fail(cmp.Or(err, errStopped))
	return err
}

type relay struct {
	cfg     stream.Config // with defaults
	from    Source
	log     *slog.Logger
	metrics *relayMetrics
	warned  map[string]bool // see warnOnce
}

func newRelay(cfg stream.Config, from Source) *relay {
	cfg.ID, cfg.Replication = cmp.Or(cfg.ID, "outbox"), cmp.Or(cfg.Replication, -1)
	cfg.TransactionTimeout = cmp.Or(cfg.TransactionTimeout, 30*time.Second)
	log := cmp.Or(cfg.Logger, slog.Default()).With("relay", cfg.ID)
	cfg.Client = client.UsableOptions(cfg.Client, log)
	return &relay{cfg: cfg, from: from, log: log, metrics: newRelayMetrics(cfg.ID, cfg.Instance, from), warned: map[string]bool{}}
}

// run starts sessions until ctx is done or an error is permanent.
func (r *relay) run(ctx context.Context) error {
	for {
		err := r.session(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case isPermanent(err):
			return fmt.Errorf("outbox: %w", err)
		}
		r.from.status().fail(fmt.Errorf("the outbox relay is recovering from an error: %w", err))
		r.metrics.restarts.Add(1)
		r.log.Warn("outbox relay failed; restarting it", "error", err)
		if sleep.For(ctx, time.Second) != nil {
			return nil
		}
	}
}

// session relays events until an error occurs. It first resolves any unknown outcome of the previous session, in this
// order: the claim stops other relays from choosing batches, the new producer epoch ends open transactions, and the
// last batch number in Kafka then shows what was published.
func (r *relay) session(ctx context.Context) error {
	if err := r.from.open(ctx, r.cfg.ID); err != nil {
		return err
	}
	kafka, err := connect(r.cfg, r.warnOnce)
	if err != nil {
		return err
	}
	defer kafka.close()
	// Before the claim, so that a relay that cannot reach Kafka leaves the lease to one that can.
	if err := kafka.reach(ctx); err != nil {
		return err
	}
	if err := kafka.ensureProgressTopic(ctx, identity{name: r.cfg.ID}.kafkaName()); err != nil {
		return err
	}
	taken, err := r.claim(ctx)
	if err != nil {
		return err
	}
	for _, b := range taken.inherited {
		if err := r.finish(ctx, kafka, b); err != nil {
			return inheritedBatchError(b, err)
		}
	}
	p, err := kafka.startPublisher(ctx, taken.own)
	if err != nil {
		return err
	}
	defer p.close()
	r.log.Info("relaying events", "batches_so_far", p.published)
	for {
		b, err := r.from.next(ctx, p.published)
		if err == nil {
			err = r.publish(ctx, p, b)
		}
		if err != nil {
			return err
		}
	}
}

// claim stands by until the relay holds the lease.
func (r *relay) claim(ctx context.Context) (takeover, error) {
	logged := ""
	return r.from.claim(ctx, func(holder string) {
		r.from.status().confirm(standby)
		if holder != logged {
			logged = holder
			r.log.Info("standing by; another relay is publishing this outbox", "active", holder)
		}
	})
}

// finish completes a batch that a relay with another ID left behind. It does so under that relay's identity, whose
// transactional ID fences the relay and whose progress topic shows whether the batch was published. If that relay
// resumes, it finds the batch in its progress topic and does not publish it again.
func (r *relay) finish(ctx context.Context, kafka *cluster, b inheritedBatch) error {
	if err := kafka.ensureProgressTopic(ctx, b.from.kafkaName()); err != nil {
		return err
	}
	p, err := kafka.startPublisher(ctx, b.from)
	if err != nil {
		return err
	}
	defer p.close()
	r.log.Info("finishing the last batch of another relay", "other", b.from.name, "already_published", b.number <= p.published)
	if b.number > p.published {
		if err := r.publish(ctx, p, b.batch); err != nil {
			return err
		}
	}
	return r.from.discard(ctx, b)
}

func inheritedBatchError(b inheritedBatch, err error) error {
	remedy := ""
	if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.TransactionalIDAuthorizationFailed) {
		remedy = "; grant this relay the other's ACLs, or run the other until it is ready and then stop it"
	}
	return fmt.Errorf("cannot finish batch %d of relay %s, which was active before: %w%s", b.number, b.from.name, err, remedy)
}

func (r *relay) publish(ctx context.Context, p *publisher, b batch) error {
	if b.number > p.published+1 {
		r.log.Warn("the progress topic lacks earlier batches; if its records were deleted after a crash, this batch may be a duplicate",
			"topic", p.id.kafkaName(), "batch", b.number, "last_recorded", p.published)
	}
	if err := p.publish(ctx, b); err != nil {
		return err
	}
	r.metrics.published.Add(int64(len(b.events)))
	return nil
}

// warnOnce logs a warning the first time that it is called with its message.
func (r *relay) warnOnce(message string, args ...any) {
	if !r.warned[message] {
		r.warned[message] = true
		r.log.Warn(message, args...)
	}
}

// isPermanent reports whether err needs operator action. An unknown topic is permanent only for events, because the
// progress topic may just have been created.
func isPermanent(err error) bool {
	var rejected *publishError
	return client.Permanent(err) || errors.As(err, &rejected) && errors.Is(err, kerr.UnknownTopicOrPartition)
}
