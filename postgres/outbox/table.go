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

// A Source is where a [Relay] finds events; see [Table].
type Source interface {
	// claim makes the caller the only one who gets batches, and waits while somebody else does. It returns whose batches they are:
	// relays of other databases may have the same name, and number theirs too.
	claim(ctx context.Context, relay string) (id string, err error)
	// next forgets the batches up to the number that was published last, and returns what follows, once there is something. It
	// returns the same batch under the same number until that is published, whatever happens to the caller.
	next(ctx context.Context, published int64) (batch, error)
	// release lets others take over at once.
	release(ctx context.Context)
}

// batch is what is published together.
type batch struct {
	number int64
	events []stored
}

type stored struct {
	Event
	at time.Time
}

// An Option configures a [Table].
type Option func(*table)

// Lease is for how long a relay may be silent before another takes over, 10 s unless set. None is published twice if it goes on
// after all.
func Lease(d time.Duration) Option { return func(t *table) { t.lease = d } }

// Batch is how many events are published in one transaction at most, 4000 unless set.
func Batch(n int) Option { return func(t *table) { t.size = n } }

// A settingError says which option makes no sense.
type settingError struct{ text string }

func (e *settingError) Error() string { return e.text }

// maxBytes bounds what the payloads of a batch have together, unless one alone has more.
const maxBytes = 16 << 20

// mostPatience is for how long a database may take for one answer. One whose machine is gone never gives it, and TCP notices that after a
// quarter of an hour, or not at all if a proxy holds the connection.
const mostPatience = 2 * time.Minute

// Table finds the events that [Write] has left, and deletes those that are published. It needs a connection of the pool.
func Table(pool *pgxpool.Pool, opts ...Option) Source {
	t := &table{pool: pool, owner: uuid.New().String(), lease: 10 * time.Second, size: 4000, patience: mostPatience}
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

	patience time.Duration // for each thing that is asked of the database

	conn   *pgxpool.Conn // hears notifications; nil before the claim
	relay  string
	epoch  int64
	number int64   // of the last batch
	seqs   []int64 // its events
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
		if id, err = t.take(ctx, relay); !errors.Is(err, pgx.ErrNoRows) {
			t.relay = relay
			return id, err
		}
		if err := sleep.For(ctx, t.lease/4); err != nil {
			return "", err
		}
	}
}

// take takes the relay's place, unless somebody has it who was heard of. The clock decides when to take over, and never what is published.
func (t *table) take(ctx context.Context, relay string) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.patience)
	defer cancel()
	err = t.conn.QueryRow(ctx, `UPDATE weir_relays SET owner = $2, epoch = epoch + 1, seen_at = clock_timestamp()
		WHERE name = $1 AND (owner = $2 OR seen_at < clock_timestamp() - $3::interval) RETURNING id::text, epoch, number, seqs`,
		relay, t.owner, t.lease).Scan(&id, &t.epoch, &t.number, &t.seqs)
	return id, err
}

// prepare connects, and makes the tables and the relay's row.
func (t *table) prepare(ctx context.Context, relay string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, t.patience)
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
			return fmt.Errorf("make the tables of the outbox, as outbox.Schema says: %w", err)
		}
	}
	// Had a crash of the server undone the choice of a batch that is published, its events would be chosen again.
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

// choose fills the next batch, whose number is one more than the given, and waits until there are events.
//
// All that is visible goes, by its sequence number. Whoever changes an aggregate holds a lock on it, so its next event is written,
// and becomes visible, after the one before. A transaction that takes long keeps back its own events only.
func (t *table) choose(ctx context.Context, after int64) error {
	for asleep := false; ; asleep = true {
		if found, err := t.replace(ctx, after+1); found || err != nil {
			return err
		}
		if err := t.fallAsleep(ctx); err != nil {
			return err
		}
		if !asleep {
			continue // who committed before that has woken nobody
		}
		if err := t.wait(ctx); err != nil {
			return err
		}
	}
}

// fallAsleep lets those who write events from now on wake the relay.
func (t *table) fallAsleep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, t.patience)
	defer cancel()
	tag, err := t.conn.Exec(ctx, `UPDATE weir_relays SET asleep = true, seen_at = clock_timestamp() WHERE name = $1 AND epoch = $2`,
		t.relay, t.epoch)
	if err == nil && tag.RowsAffected() == 0 {
		return errTaken
	}
	return err
}

// replace deletes the events of the batch, which is published, and chooses the next, if there are events. That is one transaction,
// so that the server waits for its disk once.
func (t *table) replace(ctx context.Context, number int64) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.patience)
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

// wait returns when somebody has written events, or after a second: a transaction that was open when the relay fell asleep does not
// wake it.
func (t *table) wait(ctx context.Context) error {
	short, cancel := context.WithTimeout(ctx, min(time.Second, t.lease/4))
	defer cancel()
	_, err := t.conn.Conn().WaitForNotification(short)
	if ctx.Err() == nil && short.Err() != nil {
		return nil
	}
	return err
}

// read returns the events of the batch. Nothing is locked meanwhile, however slowly they are taken.
func (t *table) read(ctx context.Context) ([]stored, error) {
	ctx, cancel := context.WithTimeout(ctx, t.patience)
	defer cancel()
	rows, err := t.conn.Query(ctx, `SELECT id, tenant, aggregate, aggregate_id, version, type, topic, payload, header_keys, header_values,
		correlation, causation, created_at FROM weir_outbox WHERE seq = ANY($1) ORDER BY seq`, t.seqs)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (e stored, err error) {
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

// disconnect gives the connection up for good: another user would be told of events.
func (t *table) disconnect() {
	if t.conn != nil {
		_ = t.conn.Conn().Close(context.Background())
		t.conn.Release()
		t.conn = nil
	}
}
