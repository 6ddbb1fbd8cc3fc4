package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/stream"
)

// A sink changes its rows and its positions in one transaction. If a table had rows, and is empty while the positions are the same, then
// something else has removed them. That holds whatever the table's OID and files are, so neither a dump nor a rewrite looks like a loss.
//
// The positions table therefore has one more row for each view, its observation. The column position has the sum of the sink's positions,
// and epoch has a tableState. A release that does not maintain it leaves it outdated, and it then proves nothing.

// A tableState is a stored value. The last one stays until a backfill replaces the rows.
type tableState int64

const (
	tableWasEmpty tableState = iota
	tableHadRows
	tableLostRows
)

// An observation has the parts of the statements about one sink's observation.
type observation struct {
	positions, table string // quoted
	log, key         string // literals: the column topic of the positions, and of the observation
}

func (s *viewSink) observation(log string) observation {
	return observation{s.db.positions.quoted(), s.name.quoted(), literal(log), literal(log + ":rows")} // no topic has a colon
}

func (o observation) hasRows() string { return "EXISTS (SELECT FROM " + o.table + ")" }

// progress counts from 1, so that a claim does not change it.
func (o observation) progress() string {
	return fmt.Sprintf("(SELECT coalesce(sum(q.position + 1), 0)::bigint FROM %s AS q WHERE q.topic = %s)", o.positions, o.log)
}

// store returns a statement that stores a state if the condition holds, and may replace the row p if replaces does.
func (o observation) store(state, condition, replaces string) string {
	return fmt.Sprintf(`INSERT INTO %s AS p (topic, topic_id, partition, epoch, position) SELECT %s, '', 0, %s, %s WHERE %s
		ON CONFLICT (topic, topic_id, partition) DO UPDATE SET epoch = EXCLUDED.epoch, position = EXCLUDED.position, written_at = now()
		WHERE %s`, o.positions, o.key, state, o.progress(), condition, replaces)
}

// renew returns a statement that accepts the table as it is.
func (o observation) renew() string { return o.store(o.hasRows()+"::int", "true", "true") }

// isUndecided is true for a row p that records no loss.
var isUndecided = fmt.Sprintf("p.epoch < %d", tableLostRows)

// isReadCommitted keeps the writers of several partitions from sharing a row under a stricter isolation, which would abort them.
const isReadCommitted = "current_setting('transaction_isolation') = 'read committed'"

// around makes a write record a loss that it would hide, and observe its own result.
func (o observation) around(s statement) statement {
	s.with += fmt.Sprintf(", lost AS (UPDATE %s AS p SET epoch = %d WHERE %s AND p.topic = %s AND p.epoch = %d AND p.position = %s "+
		"AND NOT %s)", o.positions, tableLostRows, isReadCommitted, o.key, tableHadRows, o.progress(), o.hasRows())
	observe := []step{ // with the lock, the second statement sees all writes that commit before this one
		{sql: fmt.Sprintf("SELECT FROM %s WHERE %s AND topic = %s FOR UPDATE", o.positions, isReadCommitted, o.key)},
		{sql: o.store(o.hasRows()+"::int", isReadCommitted, isUndecided)},
	}
	if len(s.after) == 0 {
		s.after = observe
		return s
	}
	// The write has its own BEGIN and COMMIT, and follows the read. Taking the weaker lock first could deadlock with a migration.
	s.before = slices.Insert(s.before, 1, step{sql: "LOCK TABLE ONLY " + o.table + " IN ROW EXCLUSIVE MODE"})
	s.after = slices.Insert(s.after, len(s.after)-1, observe...)
	return s
}

// Apply observes only a table that must have all rows of its view. The owner of another one may remove old rows.
func (s *viewSink) Apply(ctx context.Context, c stream.Claim, records []viewRecord, position int64) error {
	if !s.view.HoldsTable {
		return s.tableSink.Apply(ctx, c, records, position)
	}
	return s.applyWith(ctx, c, records, position, s.observation(c.Log.Topic).around)
}

// FindLoss implements tablehooks.LossFinder.
func (s *viewSink) FindLoss(ctx context.Context, log string) (loss tablehooks.Loss, _ error) {
	err := s.db.withConn(ctx, func(conn *pgx.Conn) error {
		return withoutWaiting(ctx, conn, func() (err error) {
			loss, err = s.findLoss(ctx, conn, s.observation(log))
			return err
		})
	})
	if hasCode(err, insufficientPrivilege) { // inserts need no SELECT
		return tablehooks.NoLoss, nil
	}
	return loss, err
}

func (s *viewSink) findLoss(ctx context.Context, conn *pgx.Conn, o observation) (tablehooks.Loss, error) {
	var state tableState
	var isCurrent, hasRows, isUnwritten bool
	err := conn.QueryRow(ctx, fmt.Sprintf(`SELECT coalesce(p.epoch, 0), coalesce(p.position = progress, false), %s,
			progress = 0 AND EXISTS (SELECT FROM %s WHERE topic = %s)
		FROM (SELECT %s) AS s(progress) LEFT JOIN %[2]s AS p ON p.topic = %[5]s`, o.hasRows(), o.positions, o.log, o.progress(), o.key),
		unprepared).Scan(&state, &isCurrent, &hasRows, &isUnwritten)
	switch {
	case err != nil:
		return tablehooks.NoLoss, err
	case state == tableLostRows:
		return tablehooks.LostRows, nil
	case hasRows && !isCurrent && s.view.HoldsTable: // a concurrent write may store a later observation
		_, err := conn.Exec(ctx, o.store(o.hasRows()+"::int", "true", isUndecided+" AND p.position < EXCLUDED.position"), unprepared)
		return tablehooks.NoLoss, err
	case hasRows:
		return tablehooks.NoLoss, nil
	case isCurrent && state == tableHadRows && s.view.HoldsTable:
		return tablehooks.LostRows, nil
	case isCurrent, isUnwritten:
		return tablehooks.NoLoss, nil
	}
	return tablehooks.MayHaveLostRows, nil
}
