package outboxtable

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/stream"
)

const (
	// LockRelays is the first statement of each transaction that changes weir_relays. It serializes these transactions. It also makes
	// the commit durable: if a crash undid the choice of a published batch, its events would be published again.
	LockRelays = `SELECT CASE current_setting('synchronous_commit')
	WHEN 'off' THEN set_config('synchronous_commit', 'local', true) END FROM weir_relays ORDER BY name FOR UPDATE`

	// Register creates the row of weir_relays with the name $1 if it is missing. It must be committed before LockRelays: of two
	// relays that start together, at least one then locks the other's row.
	Register = `INSERT INTO weir_relays (name, owner, epoch, number, seqs, asleep, seen_at)
	VALUES ($1, '', 0, 0, '{}', false, '-infinity') ON CONFLICT DO NOTHING`

	// DefaultLease is how long a polling relay holds the outbox without renewing its lease.
	DefaultLease = 10 * time.Second

	slotPrefix = "cdc:"
)

// ClaimForSlot reserves the outbox for the readers of a replication slot, so that polling relays stand by. It is idempotent.
//
// The claim never expires. Otherwise a polling relay could publish rows that were published but not yet deleted, and the slot would
// later replay what that relay published.
func ClaimForSlot(ctx context.Context, conn *pgx.Conn, slot string) error {
	owner := slotPrefix + slot
	if _, err := conn.Exec(ctx, Register, owner); err != nil {
		return fmt.Errorf("claim the outbox in weir_relays: %w", err)
	}
	// One round trip, so that a paused process holds no locks. The UPDATE changes nothing if the SELECT finds an obstacle.
	const obstacles = `FROM weir_relays o WHERE o.owner <> $1 AND o.seen_at >= clock_timestamp() - $2::bigint * interval '1 microsecond'
		OR o.seqs <> '{}' AND EXISTS (SELECT FROM weir_outbox WHERE seq = ANY(o.seqs))`
	var b pgx.Batch
	var name, holder string
	var isLive bool
	b.Queue(LockRelays)
	b.Queue(`WITH obstacle AS MATERIALIZED (SELECT name, owner, seen_at `+obstacles+` ORDER BY seen_at DESC, seqs = '{}' LIMIT 1),
		claimed AS (UPDATE weir_relays SET owner = $1, epoch = epoch + 1, asleep = false, seen_at = 'infinity'
			WHERE NOT EXISTS (SELECT FROM obstacle))
		SELECT name, owner, seen_at >= clock_timestamp() - $2::bigint * interval '1 microsecond' FROM obstacle`,
		owner, DefaultLease.Microseconds()).QueryRow(func(row pgx.Row) error {
		if err := row.Scan(&name, &holder, &isLive); !errors.Is(err, pgx.ErrNoRows) {
			return err
		}
		return nil
	})
	if err := conn.SendBatch(ctx, &b).Close(); err != nil {
		return fmt.Errorf("claim the outbox in weir_relays: %w", err)
	}
	switch other, isSlot := strings.CutPrefix(holder, slotPrefix); {
	case name == "":
		return nil
	case isSlot && isLive:
		return stream.Permanent(fmt.Errorf("the outbox is published through replication slot %s, so this source cannot use another; "+
			"to change the slot, stop its reader while the outbox is empty, drop that slot and run: %s", other, ReleaseSQL(other)))
	case isLive:
		return errors.New("a polling relay is publishing the outbox; waiting until it is stopped; to publish through the replication " +
			"slot instead, stop all polling relays")
	}
	return fmt.Errorf("the polling relay %s left a batch that may or may not be published; start that relay again so that it finishes the "+
		"batch: run it until it is ready, and then stop it", name)
}

// ReleaseSQL returns the statement that ends a slot's claim.
func ReleaseSQL(slot string) string {
	return "UPDATE weir_relays SET seen_at = '-infinity' WHERE owner = '" + strings.ReplaceAll(slotPrefix+slot, "'", "''") + "';"
}
