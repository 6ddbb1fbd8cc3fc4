package outbox

import (
	"context"
	"errors"
	"fmt"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/stream"
)

// Source supplies outbox events to a [Relay]. Use [Table] to create one.
type Source interface {
	// claim blocks until the caller holds the relay's lease. The returned ID distinguishes this source from relays with
	// the same name in other databases.
	claim(ctx context.Context, relay string) (id string, err error)
	// next discards batches up to published and blocks until the next one is available. A batch keeps its number and
	// content until it is published, even across crashes.
	next(ctx context.Context, published int64) (batch, error)
	// release gives up the lease, so that another relay can take over immediately.
	release(ctx context.Context)
}

// batch is a set of events published in one Kafka transaction.
type batch struct {
	number int64
	events []storedEvent
}

type storedEvent struct {
	Event
	at time.Time
}

// An Option configures how the outbox table is read. Pass options such as [Batch] and [Lease] to [Table].
type Option func(*table)

// Lease sets the failover timeout for an outbox that has several [Relay] processes. Only one publishes at a time; if it is
// unresponsive for d, another takes over. The default is 10 s. No event is published twice if the old relay resumes.
func Lease(d time.Duration) Option { return func(t *table) { t.lease = d } }

// Batch sets the maximum number of events per Kafka transaction. The default is 4000.
func Batch(n int) Option { return func(t *table) { t.size = n } }

// settingError reports an invalid option.
type settingError struct{ text string }

func (e *settingError) Error() string { return e.text }

// maxBytes is the total payload size at which a batch stops growing.
const maxBytes = 16 << 20

// queryTimeout bounds one database call. TCP takes about 15 minutes to detect a dead host, and never does behind a
// proxy that keeps the connection open.
const queryTimeout = 2 * time.Minute

// Table returns a Source that reads the events stored by [Write] and deletes them once published. It holds one
// connection from the pool.
func Table(pool *pgxpool.Pool, opts ...Option) Source {
	t := &table{pool: pool, owner: uuid.New().String(), lease: 10 * time.Second, size: 4000, timeout: queryTimeout}
	for _, opt := range opts {
		opt(t)
	}
	return t
}

type table struct {
	pool  *pgxpool.Pool
	owner string
	lease time.Duration
	size  int

	timeout time.Duration // per database call

	conn   *pgxpool.Conn // listens for notifications; nil before the claim
	relay  string
	epoch  int64
	number int64   // number of the latest batch
	seqs   []int64 // sequence numbers of its events
}

func (t *table) claim(ctx context.Context, relay string) (id string, err error) {
	if t.size < 1 || t.lease <= 0 {
		return "", &settingError{fmt.Sprintf("Batch is %d and Lease is %v: both must be positive", t.size, t.lease)}
	}
	t.disconnect()
	if err := t.prepare(ctx, relay); err != nil {
		return "", err
	}
	for {
		if id, err = t.acquireLease(ctx, relay); !errors.Is(err, pgx.ErrNoRows) {
			t.relay = relay
			return id, err
		}
		if err := sleep.For(ctx, t.lease/4); err != nil {
			return "", err
		}
	}
}

// acquireLease takes the lease unless another relay renewed it recently. The clock affects only failover time, not
// correctness.
func (t *table) acquireLease(ctx context.Context, relay string) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	err = t.conn.QueryRow(ctx, `UPDATE weir_relays SET owner = $2, epoch = epoch + 1, seen_at = clock_timestamp()
		WHERE name = $1 AND (owner = $2 OR seen_at < clock_timestamp() - $3::interval) RETURNING id::text, epoch, number, seqs`,
		relay, t.owner, t.lease).Scan(&id, &t.epoch, &t.number, &t.seqs)
	return id, err
}

// prepare connects and creates the tables and the relay's row if necessary.
func (t *table) prepare(ctx context.Context, relay string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	if t.conn, err = t.pool.Acquire(ctx); err != nil {
		return err
	}
	var exists bool
	if err := t.conn.QueryRow(ctx, "SELECT to_regclass('weir_outbox') IS NOT NULL AND to_regclass('weir_relays') IS NOT NULL").
		Scan(&exists); err != nil {
		return err
	}
	if !exists {
		if _, err := t.conn.Exec(ctx, Schema); err != nil {
			return fmt.Errorf("create the outbox tables (outbox.Schema): %w", err)
		}
	}
	// Commits must be durable: if a crash undid the choice of a published batch, its events would be published again.
	if _, err := t.conn.Exec(ctx, `LISTEN weir_outbox;
		SELECT set_config('synchronous_commit', 'local', false) WHERE current_setting('synchronous_commit') = 'off'`); err != nil {
		return err
	}
	_, err = t.conn.Exec(ctx, `INSERT INTO weir_relays (name, owner, epoch, number, seqs, asleep, seen_at)
		VALUES ($1, '', 0, 0, '{}', false, '-infinity') ON CONFLICT DO NOTHING`, relay)
	return err
}

func (t *table) next(ctx context.Context, published int64) (batch, error) {
	for t.number <= published || len(t.seqs) == 0 {
		if err := t.choose(ctx, max(t.number, published)); err != nil {
			return batch{}, err
		}
	}
	events, err := t.read(ctx)
	return batch{t.number, events}, err
}

// choose waits for events and assigns them to batch after+1.
//
// It takes the visible events in sequence order. Writers lock their aggregate, so its events become visible in order. A
// slow transaction delays only its own events.
func (t *table) choose(ctx context.Context, after int64) error {
	for asleep := false; ; asleep = true {
		if found, err := t.replace(ctx, after+1); found || err != nil {
			return err
		}
		if err := t.markIdle(ctx); err != nil {
			return err
		}
		if !asleep {
			continue // recheck: writers that committed before markIdle sent no notification
		}
		if err := t.wait(ctx); err != nil {
			return err
		}
	}
}

// markIdle renews the lease and asks writers to notify the relay of new events.
func (t *table) markIdle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	tag, err := t.conn.Exec(ctx, `UPDATE weir_relays SET asleep = true, seen_at = clock_timestamp() WHERE name = $1 AND epoch = $2`,
		t.relay, t.epoch)
	if err == nil && tag.RowsAffected() == 0 {
		return errFenced
	}
	return err
}

// replace deletes the events of the published batch and chooses the next batch, in one transaction to save an fsync.
func (t *table) replace(ctx context.Context, number int64) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	var b pgx.Batch
	b.Queue("DELETE FROM weir_outbox WHERE seq = ANY($1)", t.seqs)
	b.Queue(`UPDATE weir_relays r SET number = $3, seqs = b.seqs, asleep = false, seen_at = clock_timestamp()
		FROM (SELECT array_agg(seq ORDER BY seq) AS seqs FROM (
			SELECT seq, sum(size) OVER (ORDER BY seq) - size AS before FROM (
				SELECT seq, coalesce(octet_length(payload), 0) AS size FROM weir_outbox ORDER BY seq LIMIT $4) f) f
			WHERE before < $5) b
		WHERE r.name = $1 AND r.epoch = $2 AND b.seqs IS NOT NULL RETURNING r.seqs`,
		t.relay, t.epoch, number, t.size, maxBytes)
	results := t.conn.SendBatch(ctx, &b)
	_, err = results.Exec()
	var seqs []int64
	if err == nil {
		if err = results.QueryRow().Scan(&seqs); errors.Is(err, pgx.ErrNoRows) {
			err = nil
		}
	}
	if committed := results.Close(); err == nil {
		err = committed
	}
	if err != nil {
		return false, err
	}
	if t.seqs = seqs; len(seqs) > 0 {
		t.number = number
	}
	return len(seqs) > 0, nil
}

// wait blocks until a notification arrives, but at most a second, because transactions that began before markIdle do
// not notify.
func (t *table) wait(ctx context.Context) error {
	short, cancel := context.WithTimeout(ctx, min(time.Second, t.lease/4))
	defer cancel()
	_, err := t.conn.Conn().WaitForNotification(short)
	if ctx.Err() == nil && short.Err() != nil {
		return nil
	}
	return err
}

// read returns the events of the current batch without locking rows.
func (t *table) read(ctx context.Context) ([]storedEvent, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	rows, err := t.conn.Query(ctx, `SELECT id, tenant, aggregate, aggregate_id, version, type, topic, payload, header_keys, header_values,
		correlation, causation, created_at FROM weir_outbox WHERE seq = ANY($1) ORDER BY seq`, t.seqs)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (e storedEvent, err error) {
		var id [16]byte
		var keys []string
		var values [][]byte
		err = row.Scan(&id, &e.Tenant, &e.Aggregate, &e.AggregateID, &e.Version, &e.Type, &e.Topic, &e.Payload, &keys, &values,
			&e.Correlation, &e.Causation, &e.at)
		e.ID = id
		for i, key := range keys {
			e.Headers = append(e.Headers, stream.Header{Key: key, Value: values[i]})
		}
		return e, err
	})
}

func (t *table) release(ctx context.Context) {
	if t.conn != nil {
		_, _ = t.conn.Exec(ctx, `UPDATE weir_relays SET asleep = false, seen_at = '-infinity' WHERE name = $1 AND epoch = $2`, t.relay, t.epoch)
	}
	t.disconnect()
}

// disconnect closes the connection instead of returning it to the pool, because it is still listening for
// notifications.
func (t *table) disconnect() {
	if t.conn != nil {
		_ = t.conn.Conn().Close(context.Background())
		t.conn.Release()
		t.conn = nil
	}
}
