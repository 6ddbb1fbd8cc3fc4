package postgres

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/stream"
)

// TableOption configures an [Upsert] or [Insert] sink.
type TableOption func(*tableOptions)

type tableOptions struct {
	key     []string // columns; the primary key unless set
	version string   // column; see Newer

	consumer string // see Once
	event    any    // a function of the stream's values
}

// Key sets the columns that an [Upsert] sink uses to find the existing row to replace. The default is the table's primary key.
// The table must have a unique index on these columns.
func Key(columns ...string) TableOption { return func(o *tableOptions) { o.key = columns } }

// Newer keeps an [Upsert] sink from overwriting a row with older data. column names an integer, date or timestamp column that
// holds the row's version; a row is replaced only by one with a greater version. Use it when several streams or applications
// write the same rows.
//
// A tombstone deletes a row only if the row's version is older than the tombstone's. A tombstone has no value, so the row
// function must take its version from the record's time or headers. A deleted row leaves no version behind, so any later
// record recreates it, even one with an old version. Use soft deletes if that matters.
func Newer(column string) TableOption { return func(o *tableOptions) { o.version = column } }

// tableSink implements stream.Database by mapping each record to a table row.
type tableSink[K, V, R any] struct {
	db         *DB
	name       tableName
	row        func(stream.Record[K, V]) R
	options    tableOptions
	dedup      deduplicator[K, V]
	optionErr  error // reported by Check
	plan       func(reflect.Type, *table, tableOptions) (*layout, error)
	privileges []string
	locks      lockTracker
	isView     bool // the records omit intermediate changes

	mu     sync.Mutex
	layout *layout // cached, or nil; guarded by mu
}

func (t *tableSink[K, V, R]) Check(ctx context.Context) error {
	if t.optionErr != nil {
		return stream.Permanent(t.optionErr)
	}
	if err := t.db.check(ctx); err != nil {
		return err
	}
	if err := t.dedup.check(ctx); err != nil {
		return err
	}
	return t.db.withConn(ctx, func(conn *pgx.Conn) error {
		l, err := t.describe(ctx, conn)
		if err != nil {
			return err
		}
		return l.checkWritable(ctx, conn, t.privileges)
	})
}

func (t *tableSink[K, V, R]) Claim(ctx context.Context, log stream.Log) (stream.Claim, error) {
	return t.db.claim(ctx, log)
}

func (t *tableSink[K, V, R]) Apply(ctx context.Context, c stream.Claim, records []stream.Record[K, V], position int64) error {
	return t.applyWith(ctx, c, records, position, func(s statement) statement { return s })
}

// applyWith lets extend add to the transaction.
func (t *tableSink[K, V, R]) applyWith(
	ctx context.Context, c stream.Claim, records []stream.Record[K, V], position int64, extend func(statement) statement,
) error {
	err := t.db.withSession(ctx, &t.locks, c.Log, func(ctx context.Context, conn *session) error {
		return t.write(ctx, conn, records, func(s statement) error { return t.db.write(ctx, conn, c, position, extend(s)) })
	})
	if err != nil {
		return fmt.Errorf("table %s: %w", t.name, err)
	}
	return nil
}

// maxAttempts bounds how often one Apply starts over because the table was altered, or to find the cause of an error.
const maxAttempts = 5

// write encodes the records and sends them. It blames them for a failure only if the layout that it used is current.
func (t *tableSink[K, V, R]) write(ctx context.Context, conn *session, records []stream.Record[K, V], send func(statement) error) error {
	l, err := t.cachedLayout(ctx, conn.Conn)
	if err != nil {
		return err
	}
	mode := fastest
	var duplicate *pgconn.PgError // the first duplicate key in another table
	for range maxAttempts {
		s, err := t.encode(ctx, l, conn.Conn, records, mode)
		if err == nil {
			err = send(s)
		}
		switch fault := t.dedup.fault(err); {
		case err == nil:
			return nil
		case fault != nil:
			return fault
		case errors.Is(err, stream.ErrFenced) || hasCode(err, lockNotAvailable) || hasCode(err, readOnlyTransaction):
			return err
		case conn.IsClosed():
			return classifyWriteError(err)
		case hasCode(err, cardinalityViolation) && mode != oneByOne: // two keys are equal only for the server, such as 1.0 and 1.00
			mode = oneByOne
			continue
		case t.isView && mode == fastest && len(records) > 1 && isConflict(err) && l.canReinsert():
			mode = reinserting
			continue
		case duplicate == nil && l.table.isDuplicateElsewhere(err): // see classifyDuplicateElsewhere
			duplicate = serverError(err)
			continue
		}
		used := l
		t.setLayout(nil)
		var describeErr error
		if l, describeErr = t.cachedLayout(ctx, conn.Conn); describeErr != nil {
			return describeErr
		}
		if l.table.Fingerprint == used.table.Fingerprint && l.table.OID == used.table.OID {
			if l.table.isDuplicateElsewhere(err) {
				return classifyDuplicateElsewhere(ctx, conn.Conn, err, duplicate)
			}
			return l.classify(ctx, conn.Conn, err)
		}
	}
	return errors.New("the table was altered repeatedly during one write; retrying")
}

// describe reads the table definition and maps the row type to it.
func (t *tableSink[K, V, R]) describe(ctx context.Context, conn *pgx.Conn) (*layout, error) {
	row := reflect.TypeFor[R]()
	table, err := readTable(ctx, conn, t.name, t.privileges...)
	if errors.Is(err, errNoTable) && row.Kind() == reflect.Struct {
		advice := "create it, for example"
		if slices.Contains(t.privileges, "UPDATE") && t.options.key == nil {
			advice = "create it, for example by adding a primary key to"
		}
		return nil, fmt.Errorf("%w; %s:\n%s", err, advice, createStatement(t.name, row, t.options.key))
	}
	if err != nil {
		return nil, err
	}
	l, err := t.plan(row, table, t.options)
	if err == nil {
		err = l.prepare(conn.TypeMap())
	}
	if err != nil {
		return nil, stream.Permanent(fmt.Errorf("table %s: %w", t.name, err))
	}
	return l, nil
}

// cachedLayout returns the cached layout, calling describe on first use and after a failed write. Its errors are
// transient: no record is at fault for a table that does not fit, and a migration may still be in progress.
func (t *tableSink[K, V, R]) cachedLayout(ctx context.Context, conn *pgx.Conn) (*layout, error) {
	t.mu.Lock()
	l := t.layout
	t.mu.Unlock()
	if l != nil {
		return l, nil
	}
	l, err := t.describe(ctx, conn)
	t.setLayout(l)
	if _, permanent := errors.AsType[*flow.PermanentError](err); permanent {
		return nil, fmt.Errorf("writes resume once the table fits the row type again (the sink's Go struct): %v", err)
	}
	return l, err
}

func (t *tableSink[K, V, R]) setLayout(l *layout) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.layout = l
}

// encode builds the statement that writes the records.
func (t *tableSink[K, V, R]) encode(
	ctx context.Context, l *layout, conn *pgx.Conn, records []stream.Record[K, V], mode writeMode,
) (s statement, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = stream.Permanent(fmt.Errorf("the callback passed to postgres.Upsert, Insert or Once panicked: %v\n%s", r, debug.Stack()))
		}
	}()
	records, events, err := t.dedup.filter(ctx, conn, records)
	if err != nil {
		return s, err
	}
	b := newBatch(l, conn.TypeMap(), len(records))
	var row R
	value := reflect.ValueOf(&row).Elem()
	for _, r := range records {
		row = t.row(r)
		if err := b.add(value, r.Deleted); err != nil {
			return s, stream.Permanent(err)
		}
	}
	if b.deletes > 0 && slices.Contains(l.table.MissingPolicies, "DELETE") { // the server would silently keep the rows
		return s, l.table.missingPolicyError("DELETE")
	}
	if s = b.statement(mode); len(s.after) > 0 && !l.table.MayUsePLpgSQL {
		return s, l.table.missingLanguageError()
	}
	err = t.dedup.mark(&s, conn.TypeMap(), events)
	return s, err
}
