package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/stream"
)

// claim fences earlier writers of a log partition by bumping its epoch, and returns the stored position.
func (db *DB) claim(ctx context.Context, log stream.Log) (stream.Claim, error) {
	c := stream.Claim{Log: log}
	// Restoring a backup rewinds the stored epochs, so they are based on the clock to stay unique.
	err := db.pool.QueryRow(ctx, `INSERT INTO `+db.positions.quoted()+` AS p (topic, topic_id, partition, epoch, position)
		VALUES ($1, $2, $3, (extract(epoch FROM clock_timestamp()) * 1e6)::bigint, -1)
		ON CONFLICT (topic, topic_id, partition) DO UPDATE SET epoch = greatest(p.epoch + 1, EXCLUDED.epoch)
		RETURNING epoch, position`, log.Topic, log.ID, log.Partition).Scan(&c.Epoch, &c.Position)
	if err != nil {
		return stream.Claim{}, fmt.Errorf("cannot take ownership of topic partition %s-%d in the PostgreSQL offsets table: %w",
			log.Topic, log.Partition, err)
	}
	db.recordPosition(c)
	return c, nil
}

// statement is the part of a query that writes rows. It takes effect only if the guard expression returns a row.
type statement struct {
	with   string // common table expressions
	params [][]byte
	types  []uint32
}

// guardParams is how many parameters the guard has; those of the statement follow.
const guardParams = 6

// guard returns a common table expression that advances the position if both epoch and position have their expected
// values.
func (db *DB) guard() string {
	return "guard AS (UPDATE " + db.positions.quoted() + ` SET position = $6, written_at = now()
		WHERE topic = $1 AND topic_id = $2 AND partition = $3 AND epoch = $4 AND position = $5 RETURNING 1)`
}

// forceSyncCommit makes the commit durable even with synchronous_commit=off, because acknowledged records are purged
// from the log.
const forceSyncCommit = `CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'local', true) END`

// write advances the position and writes the rows in a single statement. The server receives all data before it takes
// locks, so a paused client blocks no one.
func (db *DB) write(ctx context.Context, conn *pgx.Conn, c stream.Claim, position int64, s statement) error {
	sql := "WITH " + db.guard() + s.with + " SELECT count(*), " + forceSyncCommit + " FROM guard"
	params := append([][]byte{
		[]byte(c.Log.Topic), []byte(c.Log.ID), binary.BigEndian.AppendUint32(nil, uint32(c.Log.Partition)),
		bigint(c.Epoch), bigint(db.expectedPosition(c)), bigint(position),
	}, s.params...)
	types := append([]uint32{pgtype.TextOID, pgtype.TextOID, pgtype.Int4OID, pgtype.Int8OID, pgtype.Int8OID, pgtype.Int8OID}, s.types...)
	binaryFormat := []int16{pgtype.BinaryFormatCode} // applies to all parameters and results
	result := conn.PgConn().ExecParams(ctx, sql, params, types, binaryFormat, binaryFormat).Read()
	switch {
	case result.Err != nil:
		return result.Err
	case len(result.Rows) != 1:
		return errors.New("PostgreSQL returned no result row when updating the stored Kafka offset")
	case binary.BigEndian.Uint64(result.Rows[0][0]) == 0:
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
		c.Log.Topic, c.Log.ID, c.Log.Partition).Scan(&epoch, &actual)
	switch {
	case err != nil && !errors.Is(err, pgx.ErrNoRows):
		return err
	case err == nil && epoch > c.Epoch:
		return stream.ErrFenced
	case err == nil && epoch == c.Epoch && actual == position:
		return nil // an earlier attempt committed, but its response was lost
	}
	return fmt.Errorf("PostgreSQL stores the wrong Kafka offset for %s-%d: expected offset %d, found %d; was the database "+
		"restored from a backup?",
		c.Log.Topic, c.Log.Partition, db.expectedPosition(c), actual)
}

type querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}
