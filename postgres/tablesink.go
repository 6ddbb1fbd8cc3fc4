package postgres

import (
	"context"
	"fmt"
	"reflect"
	"runtime/debug"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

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
// A tombstone deletes a row only if the row's version is older than the tombstone's. A deleted row leaves no version behind, so
// any later record recreates it, even one with an old version. Use soft deletes if that matters.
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
	return t.db.pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
		_, err := t.describe(ctx, conn.Conn())
		return err
	})
}

func (t *tableSink[K, V, R]) Claim(ctx context.Context, log stream.Log) (stream.Claim, error) {
	return t.db.claim(ctx, log)
}

func (t *tableSink[K, V, R]) Apply(ctx context.Context, c stream.Claim, records []stream.Record[K, V], position int64) error {
	return t.db.pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
		l, err := t.cachedLayout(ctx, conn.Conn())
		if err != nil {
			return err
		}
		s, err := t.encode(ctx, l, conn.Conn(), records)
		if err == nil {
			err = t.db.write(ctx, conn.Conn(), c, position, s)
		}
		switch {
		case err == nil:
			return nil
		case t.dedup.isDuplicate(err):
			return fmt.Errorf("table %s: a concurrent transaction already recorded the same event ID: %v", t.name, err)
		}
		t.setLayout(nil) // the table may have been changed
		return fmt.Errorf("table %s: %w", t.name, classifyWriteError(err))
	})
}

// describe reads the table definition and maps the row type to it.
func (t *tableSink[K, V, R]) describe(ctx context.Context, conn *pgx.Conn) (*layout, error) {
	table, err := readTable(ctx, conn, t.name, t.privileges...)
	if err != nil {
		return nil, err
	}
	l, err := t.plan(reflect.TypeFor[R](), table, t.options)
	if err == nil {
		err = l.chooseFormats(conn.TypeMap())
	}
	if err != nil {
		return nil, stream.Permanent(fmt.Errorf("table %s: %w", t.name, err))
	}
	return l, nil
}

// cachedLayout returns the cached layout, calling describe on first use and after a failed write.
func (t *tableSink[K, V, R]) cachedLayout(ctx context.Context, conn *pgx.Conn) (*layout, error) {
	t.mu.Lock()
	l := t.layout
	t.mu.Unlock()
	if l != nil {
		return l, nil
	}
	l, err := t.describe(ctx, conn)
	t.setLayout(l)
	return l, err
}

func (t *tableSink[K, V, R]) setLayout(l *layout) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.layout = l
}

// encode builds the statement that writes the records.
func (t *tableSink[K, V, R]) encode(
	ctx context.Context, l *layout, conn *pgx.Conn, records []stream.Record[K, V],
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
	s = b.statement()
	err = t.dedup.mark(&s, conn.TypeMap(), events)
	return s, err
}
