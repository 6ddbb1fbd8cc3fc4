package outbox

import (
	"context"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/postgres/internal/outboxtable"
)

// weir_relays has a row for each relay ID that was ever used on the outbox. The lease is the ownership of all of them,
// so only one relay is active, whatever the IDs. The clock affects only failover time, not correctness: the row's epoch
// stops a former owner from choosing batches, and Kafka stops it from publishing one twice.

// beginWrite is the first statement of each transaction that changes weir_relays.
var beginWrite = query(outboxtable.LockRelays)

// otherHolders selects the rows that an owner other than $1 has renewed within $2 microseconds.
const otherHolders = `FROM weir_relays WHERE owner <> $1 AND seen_at >= clock_timestamp() - $2 * interval '1 microsecond'`

func (t *table) claim(ctx context.Context, standingBy func(holder string)) (takeover, error) {
	for {
		// Standbys only read, so that they do not delay the active relay.
		holder, err := t.run(ctx, query("SELECT name "+otherHolders+" ORDER BY seen_at DESC LIMIT 1", t.owner, t.lease.Microseconds()))
		if err != nil {
			return takeover{}, err
		}
		if len(holder.Rows) == 0 {
			taken, ok, err := t.acquireLease(ctx)
			if err != nil {
				return takeover{}, err
			}
			if ok {
				return taken, t.listen(ctx)
			}
		} else {
			standingBy(string(holder.Rows[0][0]))
		}
		if err := sleep.For(ctx, t.lease/4); err != nil {
			return takeover{}, err
		}
	}
}

// acquireLease takes the lease unless another relay was faster, and loads the batches that are in progress.
func (t *table) acquireLease(ctx context.Context) (taken takeover, ok bool, err error) {
	t.claimed = true
	if _, err := t.run(ctx, query(outboxtable.Register, t.relay)); err != nil {
		return takeover{}, false, err
	}
	rows, err := t.run(ctx, beginWrite, query(`UPDATE weir_relays
		SET owner = $1, epoch = epoch + 1, asleep = false, seen_at = clock_timestamp() WHERE NOT EXISTS (SELECT `+otherHolders+`)
		RETURNING name, id::text, epoch, number, seqs`, t.owner, t.lease.Microseconds()))
	if err != nil {
		return takeover{}, false, err
	}
	for i := range rows.Rows {
		var b inheritedBatch
		var epoch int64
		if err := rows.scan(i, &b.from.name, &b.from.key, &epoch, &b.number, &b.seqs); err != nil {
			return takeover{}, false, err
		}
		if b.from.name == t.relay {
			taken.own, t.epoch, t.number, t.seqs, t.published, ok = b.from, epoch, b.number, b.seqs, 0, true
			continue
		}
		if len(b.seqs) == 0 {
			continue
		}
		if b.events, err = t.read(ctx, b.seqs); err == nil && len(b.events) == 0 {
			err = t.discard(ctx, b) // its events were deleted, so it is published
		}
		if err != nil {
			return takeover{}, false, err
		}
		if len(b.events) > 0 {
			taken.inherited = append(taken.inherited, b)
		}
	}
	return taken, ok, nil
}

// renewLease extends the lease. One recent row is enough for that.
func (t *table) renewLease() statement {
	return query("UPDATE weir_relays SET seen_at = clock_timestamp() WHERE owner = $1 AND name = $2", t.owner, t.relay)
}

func (t *table) release(ctx context.Context) {
	t.disconnect() // cancellation may have broken this connection
	if !t.claimed {
		return
	}
	t.claimed = false
	conn, err := t.pool.Acquire(ctx)
	if err != nil {
		return // the lease expires instead
	}
	defer conn.Release()
	statements := []statement{beginWrite}
	if t.number <= t.published && len(t.seqs) > 0 { // spares a successor with another ID from looking into this relay's progress
		statements = append(statements, deleteBatch(t.relay, t.number, t.seqs)...)
	}
	_, _ = transact(ctx, conn.Conn(), append(statements,
		query("UPDATE weir_relays SET asleep = false, seen_at = '-infinity' WHERE owner = $1", t.owner))...)
}
