package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/stream"
)

// claim fences earlier writers of a log partition by bumping its epoch, and returns the stored position.
func (db *DB) claim(ctx context.Context, log stream.Log) (stream.Claim, error) {
	c := stream.Claim{Log: log}
	// Restoring a backup rewinds the stored epochs, so they are based on the clock to stay unique.
	claim := logStep(log, `INSERT INTO `+db.positions.quoted()+` AS p (topic, topic_id, partition, epoch, position)
		VALUES ($1, $2, $3, (extract(epoch FROM clock_timestamp()) * 1e6)::bigint, -1)
		ON CONFLICT (topic, topic_id, partition) DO UPDATE SET epoch = greatest(p.epoch + 1, EXCLUDED.epoch)
		RETURNING epoch::bigint, position::bigint`)
	err := db.withSession(ctx, &db.claimLocks, log, func(ctx context.Context, s *session) error {
		results, err := s.transact(ctx, claim)
		if err != nil {
			return err
		}
		if len(results[0].Rows) != 1 {
			return fmt.Errorf("a trigger on table %s discarded the row; drop that trigger", db.positions)
		}
		row := results[0].Rows[0]
		c.Epoch, c.Position = int64(binary.BigEndian.Uint64(row[0])), int64(binary.BigEndian.Uint64(row[1]))
		return nil
	})
	if err != nil {
		return stream.Claim{}, fmt.Errorf("cannot take ownership of topic partition %s-%d in the PostgreSQL offsets table: %w",
			log.Topic, log.Partition, err)
	}
	db.recordPosition(c)
	return c, nil
}

// logStep returns a step whose first three parameters identify the log.
func logStep(log stream.Log, sql string) step {
	params := [][]byte{[]byte(log.Topic), []byte(log.ID), binary.BigEndian.AppendUint32(nil, uint32(log.Partition))}
	return step{sql, params, []uint32{pgtype.TextOID, pgtype.TextOID, pgtype.Int4OID}}
}

// statement is the part of a write that changes rows. It must take effect only if the guard expression returns a row.
type statement struct {
	with      string // common table expressions that follow the guard
	params    [][]byte
	types     []uint32
	condition string // a further condition of the guard, or ""

	before, after []step // separate statements; those after the guard find its row count in guardSetting
}

const (
	guardParams  = 6 // how many parameters the guard has; those of the statement follow
	guardSetting = "weir.guard"
)

// guard returns a common table expression that advances the position if both epoch and position have their expected
// values, and condition is empty or true.
func (db *DB) guard(condition string) string {
	if condition != "" {
		condition = " AND " + condition
	}
	return "guard AS (UPDATE " + db.positions.quoted() + ` SET position = $6, written_at = now()
		WHERE topic = $1 AND topic_id = $2 AND partition = $3 AND epoch = $4 AND position = $5` + condition + " RETURNING 1)"
}

// forceSyncCommit makes the commit durable even with synchronous_commit=off, because acknowledged records are purged
// from the log.
const forceSyncCommit = `CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'local', true) END`

// write advances the position and writes the rows in one round trip. The server receives all rows before it locks any,
// so a paused client blocks no one.
func (db *DB) write(ctx context.Context, conn *session, c stream.Claim, position int64, s statement) error {
	outputs := "count(*), " + forceSyncCommit
	if len(s.after) > 0 {
		outputs += ", set_config('" + guardSetting + "', count(*)::text, true)"
	}
	main := logStep(c.Log, "WITH "+db.guard(s.condition)+s.with+" SELECT "+outputs+" FROM guard")
	main.params = append(append(main.params, bigint(c.Epoch), bigint(db.expectedPosition(c)), bigint(position)), s.params...)
	main.types = append(append(main.types, pgtype.Int8OID, pgtype.Int8OID, pgtype.Int8OID), s.types...)
	results, err := conn.transact(ctx, slices.Concat(s.before, []step{main}, s.after)...)
	if err != nil {
		return err
	}
	switch rows := results[len(s.before)].Rows; {
	case len(rows) != 1:
		return errors.New("PostgreSQL returned no result row when updating the stored Kafka offset, although that statement " +
			"always returns one, so a proxy or Weir is at fault; if this recurs, connect without any proxy or pooler, and if that " +
			"does not help, report a bug in Weir")
	case binary.BigEndian.Uint64(rows[0][0]) == 0:
		return db.guardError(ctx, conn, c, position)
	}
	c.Position = position
	db.recordPosition(c)
	return nil
}

func bigint(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

// guardError determines why the guard matched no row. It returns nil if the write had already been applied.
func (db *DB) guardError(ctx context.Context, q querier, c stream.Claim, position int64) error {
	var epoch, actual int64
	err := q.QueryRow(ctx, `SELECT epoch, position FROM `+db.positions.quoted()+` WHERE topic = $1 AND topic_id = $2 AND partition = $3`,
		unprepared, c.Log.Topic, c.Log.ID, c.Log.Partition).Scan(&epoch, &actual)
	switch {
	case err != nil && !errors.Is(err, pgx.ErrNoRows):
		return err
	case err == nil && epoch > c.Epoch:
		return stream.ErrFenced
	case err == nil && epoch == c.Epoch && actual == position:
		return nil // an earlier attempt committed, but its response was lost
	case err == nil && epoch == c.Epoch && actual == db.expectedPosition(c):
		return errors.New("the table was altered during the write")
	}
	found := fmt.Sprintf("offset %d in epoch %d", actual, epoch)
	if err != nil {
		found = "no row"
	}
	return fmt.Errorf("PostgreSQL stores the wrong Kafka offset for %s-%d: expected offset %d in epoch %d, found %s; the database was "+
		"probably restored from a backup; the next attempt continues from the stored offset, if the records after it still exist",
		c.Log.Topic, c.Log.Partition, db.expectedPosition(c), c.Epoch, found)
}

type querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}
