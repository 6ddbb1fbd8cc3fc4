package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/stream"
)

// resultsTable is a participant's table of results. A step's Do and Undo share one row, whose lock orders them.
type resultsTable struct {
	name      tableName
	retention time.Duration
}

// stepRow is a locked row of the table of results.
type stepRow struct {
	id                 string // of the Do
	state              string
	result, undoResult []byte
}

// Until a step is undone, its undo_result holds the Started of the Do that ran, as text. A column of its own would require an ALTER
// TABLE, which the application's role may not be allowed. Rows without that time are never taken for those of an earlier run.

func (s *stepRow) setStarted(started time.Time) {
	if !started.IsZero() {
		s.undoResult = started.UTC().AppendFormat(nil, time.RFC3339Nano)
	}
}

// startedBy reports whether the step was done for a saga that started at or before a time.
func (s *stepRow) startedBy(limit time.Time) bool {
	started, err := time.Parse(time.RFC3339Nano, string(s.undoResult))
	return err == nil && !started.After(limit)
}

// The values of the state column.
const (
	stepNew     = "new" // never committed
	stepDone    = "done"
	stepRefused = "refused"
	stepUndone  = "undone"
	stepBlocked = "blocked" // the Undo arrived first
)

// Every pruneInterval-th command deletes up to pruneLimit expired rows, which outpaces the insertions.
const (
	pruneInterval = 100
	pruneLimit    = 1000
)

// errResultsTable is wrapped by the errors of statements on the table.
var errResultsTable = errors.New("cannot use the table of command results")

func (t resultsTable) definition() string {
	return `(
	id          text PRIMARY KEY,     -- of the step's Do
	state       text NOT NULL,        -- done, refused, undone, or blocked by an Undo that arrived first
	result      bytea,                -- the Do's data, or the reason for its refusal
	undo_result bytea,                -- the Undo's data; before the Undo, when the Do's saga started
	expires_at  timestamptz NOT NULL
);
CREATE INDEX ON ` + t.name.quoted() + ` (expires_at)`
}

func (t resultsTable) check(ctx context.Context, db *DB) error {
	if t.retention <= 0 {
		return stream.Permanent(fmt.Errorf("postgres.CommandRetention is %v, but must be positive", t.retention))
	}
	if err := db.ensure(ctx, t.name, t.definition()); err != nil {
		return err
	}
	return db.withConn(ctx, func(conn *pgx.Conn) error {
		found, err := readTable(ctx, conn, t.name, "SELECT", "INSERT", "UPDATE", "DELETE")
		if err != nil {
			return err
		}
		if len(found.MissingPolicies) > 0 {
			return stream.Permanent(found.missingPolicyError(found.MissingPolicies[0]))
		}
		missing := func(name string) bool { return found.column(name) == nil }
		if _, err := found.key([]string{"id"}); err != nil ||
			slices.ContainsFunc([]string{"state", "result", "undo_result", "expires_at"}, missing) {
			return stream.Permanent(fmt.Errorf("table %s (%s) lacks the columns or the key of a table of command results"+remedy.List(
				"choose another name with postgres.CommandsTable",
				"replace it by:\nCREATE TABLE %s %s;",
			), t.name, found.names(), t.name.quoted(), t.definition()))
		}
		return nil
	})
}

// lock returns the row of cmd's step. It inserts a missing row, and waits for a transaction that has inserted or locked it.
func (t resultsTable) lock(ctx context.Context, tx pgx.Tx, cmd saga.Command) (*stepRow, error) {
	row := &stepRow{id: cmp.Or(cmd.Undoes, cmd.ID)}
	var now time.Time
	err := tx.QueryRow(ctx, `INSERT INTO `+t.name.quoted()+` AS r (id, state, expires_at) VALUES ($1, $2, now())
		ON CONFLICT (id) DO UPDATE SET state = r.state RETURNING state, result, undo_result, now()`,
		unprepared, row.id, stepNew).Scan(&row.state, &row.result, &row.undoResult, &now)
	switch {
	case hasCode(err, lockNotAvailable):
		return nil, fmt.Errorf("another attempt of the same step is still running, or table %s is locked: %w", t.name, err)
	case err != nil:
		return nil, t.failed(err)
	case !slices.Contains([]string{stepNew, stepDone, stepRefused, stepUndone, stepBlocked}, row.state):
		return nil, fmt.Errorf("its row in table %s has the unknown state %q", t.name, row.state)
	case row.state == stepNew && !cmd.Started.IsZero() && now.Sub(cmd.Started) > t.retention:
		// Running a Do could repeat it, and blocking it would leave its effect in place.
		return nil, fmt.Errorf("its saga started at %s, longer ago than postgres.CommandRetention (%v), so its result may have been deleted "+
			"and it is unknown whether the step has run; settle the step manually, then run streamrun saga skip",
			cmd.Started.Format(time.RFC3339), t.retention)
	}
	return row, nil
}

// save updates a locked row and restarts its retention. The commit is made durable, because the reply promises the result.
func (t resultsTable) save(ctx context.Context, tx pgx.Tx, row *stepRow) error {
	err := tx.QueryRow(ctx, `UPDATE `+t.name.quoted()+` SET state = $2, result = $3, undo_result = $4,
		expires_at = now() + $5::bigint * interval '1 millisecond' WHERE id = $1 RETURNING `+forceSyncCommit,
		unprepared, row.id, row.state, row.result, row.undoResult, t.retention.Milliseconds()).Scan(nil)
	return t.failed(err)
}

// prune deletes expired rows. The extra hour covers the difference between the server's clock and the saga's, which lock compares.
func (t resultsTable) prune(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, fmt.Sprintf(`SET LOCAL lock_timeout = %d; DELETE FROM %s WHERE id = ANY (ARRAY(
		SELECT id FROM %[2]s WHERE expires_at < now() - interval '1 hour' ORDER BY expires_at LIMIT %d FOR UPDATE SKIP LOCKED))`,
		lockTimeout.Milliseconds(), t.name.quoted(), pruneLimit))
	if hasCode(err, serializationFailure) {
		return nil // another process has deleted the same rows
	}
	return t.failed(err)
}

func (t resultsTable) failed(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w %s: %w", errResultsTable, t.name, err)
}
