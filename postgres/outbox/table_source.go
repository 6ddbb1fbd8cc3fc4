package outbox

import (
	"context"
	"fmt"
	"slices"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/postgres/internal/outboxtable"
)

// An Option configures how the outbox table is read. Pass options such as [Batch] and [Lease] to [Table].
type Option func(*table)

// Lease sets the failover timeout for an outbox that has several [Relay] processes. Only one publishes at a time; if it is
// unresponsive for d, another takes over. The default is 10 s. No event is published twice if the old relay resumes.
func Lease(d time.Duration) Option { return func(t *table) { t.lease = d } }

// Batch sets the maximum number of events per Kafka transaction. The default is 4000.
func Batch(n int) Option { return func(t *table) { t.size = n } }

const (
	// maxBytes is the total payload size at which a batch stops growing.
	maxBytes = 16 << 20
	// queryTimeout bounds one database call. TCP takes about 15 minutes to detect a dead host, and never does behind a
	// proxy that keeps the connection open.
	queryTimeout = 2 * time.Minute
	// pollInterval is how often an idle relay looks for events if it cannot receive notifications.
	pollInterval = 50 * time.Millisecond
	// maxCounted bounds the cost of measuring the backlog.
	maxCounted = 1_000_000
)

// Table returns a Source that reads the events stored by [Write] and deletes them once published. It holds one
// connection from the pool, and briefly uses a second one if the relay has metrics. The pool may use any query mode, and
// may connect to a pooler in transaction mode, such as PgBouncer.
func Table(pool *pgxpool.Pool, opts ...Option) Source {
	t := &table{pool: pool, owner: uuid.New().String(), lease: outboxtable.DefaultLease, size: 4000, timeout: queryTimeout}
	for _, opt := range opts {
		opt(t)
	}
	t.state.validFor = t.lease
	return t
}

type table struct {
	pool    *pgxpool.Pool
	owner   string
	lease   time.Duration
	size    int
	timeout time.Duration // per database call
	state   status

	// The remaining fields belong to the relay's goroutine.
	conn      *pgxpool.Conn // nil before open
	pooled    bool          // conn goes through a pooler, so the relay polls
	claimed   bool          // the lease may be held
	relay     string
	epoch     int64
	number    int64   // number of the latest batch
	seqs      []int64 // sequence numbers of its events, until they are deleted
	published int64   // number of the last batch that is known to be in Kafka
}

func (t *table) status() *status { return &t.state }

func (t *table) validate() error {
	if t.size < 1 || t.lease <= 0 {
		return fmt.Errorf("invalid options: Batch is %d and Lease is %v, but both must be positive", t.size, t.lease)
	}
	return nil
}

func (t *table) open(ctx context.Context, relay string) (err error) {
	t.disconnect()
	t.relay = relay
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	if t.conn, err = t.pool.Acquire(ctx); err != nil {
		return err
	}
	var exists bool
	var backend uint32
	if err := queryRow(ctx, t.conn.Conn(), query(`SELECT to_regclass('weir_outbox') IS NOT NULL AND to_regclass('weir_relays') IS NOT NULL,
		pg_backend_pid()`), &exists, &backend); err != nil {
		return err
	}
	if !exists {
		if _, err := t.conn.Exec(ctx, Schema); err != nil {
			return fmt.Errorf("create the outbox tables (outbox.Schema): %w", err)
		}
	}
	t.pooled = backend != t.conn.Conn().PgConn().PID() // a pooler announces a process ID of its own
	return t.checkAccess(ctx)
}

// listen subscribes the active relay to the writers' notifications. Behind a pooler, they would go to other clients.
func (t *table) listen(ctx context.Context) (err error) {
	if !t.pooled {
		_, err = t.run(ctx, query("LISTEN weir_outbox"))
	}
	return err
}

// dropNotifications empties pgx's buffer of notifications, which has no limit.
func (t *table) dropNotifications() {
	done, cancel := context.WithCancel(context.Background())
	cancel()
	for {
		if n, _ := t.conn.Conn().WaitForNotification(done); n == nil {
			return
		}
	}
}

// run executes statements in one transaction on the relay's connection.
func (t *table) run(ctx context.Context, statements ...statement) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	return transact(ctx, t.conn.Conn(), statements...)
}

func (t *table) next(ctx context.Context, published int64) (batch, error) {
	t.published = published
	for t.number <= published || len(t.seqs) == 0 {
		err := t.advance(ctx)
		if err == nil && len(t.seqs) == 0 {
			err = t.wait(ctx)
		}
		if err != nil {
			return batch{}, err
		}
	}
	events, err := t.read(ctx, t.seqs)
	return batch{t.number, events}, err
}

// advance deletes the events of the published batch, renews the lease and chooses the next batch, in one transaction to
// save fsyncs. If there are no events, it asks writers to notify the relay.
//
// It takes the visible events in sequence order. Writers lock their aggregate, so its events become visible in order. A
// slow transaction delays only its own events.
func (t *table) advance(ctx context.Context) error {
	statements := []statement{beginWrite}
	if len(t.seqs) > 0 {
		statements = append(statements, deleteBatch(t.relay, t.number, t.seqs)...)
	}
	chosen, err := t.run(ctx, append(statements, query(`UPDATE weir_relays r
		SET number = CASE WHEN b.seqs IS NULL THEN r.number ELSE $5 END, seqs = coalesce(b.seqs, '{}'),
			asleep = b.seqs IS NULL AND $8, seen_at = clock_timestamp()
		FROM (SELECT array_agg(seq ORDER BY seq) AS seqs FROM (
			SELECT seq, sum(size) OVER (ORDER BY seq) - size AS before FROM (
				SELECT seq, coalesce(octet_length(payload), 0) AS size FROM weir_outbox ORDER BY seq LIMIT $6) f) f
			WHERE before < $7) b
		WHERE r.name = $1 AND r.epoch = $2 AND r.number = $3 AND r.seqs = '{}'
			AND NOT EXISTS (SELECT FROM weir_relays WHERE owner NOT IN ('', $4))
		RETURNING r.number, r.seqs`,
		t.relay, t.epoch, t.number, t.owner, max(t.number, t.published)+1, int64(t.size), int64(maxBytes), !t.pooled))...)
	if err != nil {
		return err
	}
	if len(chosen.Rows) == 0 {
		return t.refusal(ctx)
	}
	t.state.confirm(active)
	return chosen.scan(0, &t.number, &t.seqs)
}

// refusal determines why advance could not choose a batch.
func (t *table) refusal(ctx context.Context) error {
	kept, err := t.run(ctx, query("SELECT 1 FROM weir_relays WHERE name = $1 AND epoch = $2 AND number = $3 AND seqs <> '{}'",
		t.relay, t.epoch, t.number))
	switch {
	case err != nil:
		return err
	case len(kept.Rows) > 0:
		return t.undeletedError(ctx, t.relay, t.number)
	}
	return errFenced
}

// inBatch matches the events whose sequence numbers are in $1. The subquery hides the array from the planner, which would
// otherwise estimate the selectivity of each element.
const inBatch = "seq = ANY((SELECT $1)::bigint[])"

// deleteBatch returns the statements that delete the events of a published batch, whose seqs ascend. They do nothing if the
// database does not know the batch: after a failover to a lagging replica, the same sequence numbers may belong to other events.
//
// The batch stays in weir_relays unless its events are gone, because a later batch would otherwise include them again. The
// test with min is a shortcut that usually avoids a second lookup of each event.
func deleteBatch(relay string, number int64, seqs []int64) []statement {
	return []statement{
		query("DELETE FROM weir_outbox WHERE "+inBatch+" AND EXISTS (SELECT FROM weir_relays WHERE name = $2 AND number = $3)",
			seqs, relay, number),
		query(`UPDATE weir_relays SET seqs = '{}' WHERE name = $2 AND number = $3 AND `+seesAllEvents+`
			AND (coalesce((SELECT min(seq) FROM weir_outbox WHERE seq >= $4) > $5, true)
				OR (SELECT count(*) FROM weir_outbox WHERE `+inBatch+`) = 0)`, seqs, relay, number, seqs[0], seqs[len(seqs)-1]),
	}
}

func (t *table) discard(ctx context.Context, b inheritedBatch) error {
	kept, err := t.run(ctx, slices.Concat([]statement{beginWrite, t.renewLease()}, deleteBatch(b.from.name, b.number, b.seqs),
		[]statement{query("SELECT 1 FROM weir_relays WHERE name = $1 AND number = $2 AND seqs <> '{}'", b.from.name, b.number)})...)
	if err == nil && len(kept.Rows) > 0 {
		return t.undeletedError(ctx, b.from.name, b.number)
	}
	return err
}

// wait blocks until there are events, but at most a second: the lease must be renewed, and transactions that wrote
// their events while the relay was busy do not notify it.
func (t *table) wait(ctx context.Context) error {
	short, cancel := context.WithTimeout(ctx, min(time.Second, t.lease/4))
	defer cancel()
	for {
		t.dropNotifications() // the query sees the events that they announce
		first, err := t.run(ctx, query("SELECT seq FROM weir_outbox ORDER BY seq LIMIT 1"))
		if err != nil || len(first.Rows) > 0 {
			return err
		}
		if t.pooled {
			err = sleep.For(short, pollInterval)
		} else {
			_, err = t.conn.Conn().WaitForNotification(short)
		}
		if short.Err() != nil {
			return t.checkAccess(ctx) // a new policy can make the table look empty
		}
		if err != nil {
			return err
		}
	}
}

// read returns the events of a batch without locking rows. It omits those that were deleted, but fails if they may only be
// hidden: they would later be deleted without having been published.
func (t *table) read(ctx context.Context, seqs []int64) ([]*kgo.Record, error) {
	events, err := t.readVisible(ctx, seqs)
	if err != nil || len(events) == len(seqs) {
		return events, err
	}
	if err := t.checkAccess(ctx); err != nil {
		return nil, err
	}
	return t.readVisible(ctx, seqs) // the policy may have been corrected just before the check
}

func (t *table) readVisible(ctx context.Context, seqs []int64) ([]*kgo.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	rows, err := queryRows(ctx, t.conn.Conn(), query("SELECT "+outboxtable.Columns+" FROM weir_outbox WHERE "+inBatch+" ORDER BY seq", seqs))
	if err != nil {
		return nil, err
	}
	var event outboxtable.Row
	fields := event.Fields()
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (*kgo.Record, error) {
		event = outboxtable.Row{}
		if err := row.Scan(fields...); err != nil {
			return nil, err
		}
		return event.Record()
	})
}

func (t *table) backlog(ctx context.Context) (b backlog, err error) {
	err = t.pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
		var seconds float64
		err := queryRow(ctx, conn.Conn(), query(`SELECT (SELECT count(*) FROM (SELECT FROM weir_outbox LIMIT $1) counted),
			greatest((SELECT extract(epoch FROM clock_timestamp() - created_at) FROM weir_outbox ORDER BY seq LIMIT 1), 0)::float8`,
			int64(maxCounted)), &b.events, &seconds)
		b.oldest = time.Duration(seconds * float64(time.Second))
		return err
	})
	return b, err
}

// disconnect closes the connection instead of returning it to the pool, because it may be listening for notifications.
func (t *table) disconnect() {
	if t.conn != nil {
		_ = t.conn.Conn().Close(context.Background())
		t.conn.Release()
		t.conn = nil
	}
}
