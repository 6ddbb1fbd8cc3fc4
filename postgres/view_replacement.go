package postgres

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/stream"
)

// wantedRows is the temporary table of a replacement. It has the types of the sink's table, so its values are rounded like stored ones.
const wantedRows = "pg_temp.weir_wanted"

// Replace implements tablehooks.Replacer. Rows that are right already are not written.
func (s *viewSink) Replace(ctx context.Context, c stream.Claim, r tablehooks.Replacement[viewRecord]) error {
	return s.db.withSession(ctx, &s.locks, c.Log, func(ctx context.Context, conn *session) error {
		l, err := s.cachedLayout(ctx, conn.Conn)
		if err != nil {
			return err
		}
		if slices.Contains(l.table.MissingPolicies, "DELETE") { // the server would silently keep the rows
			return l.table.missingPolicyError("DELETE")
		}
		if r.OnlyDelete {
			l = &layout{table: l.table, fields: l.fields[:l.key], key: l.key, nullKeys: true}
		}
		return s.db.transactAt(ctx, conn, c, r.Position, func(tx pgx.Tx) error {
			if err := l.loadWanted(ctx, tx, r); err != nil {
				return err
			}
			sql := "ANALYZE " + wantedRows + "; " + l.deleteUnwanted()
			if !r.OnlyDelete {
				sql += "; " + l.upsertWanted()
			}
			return tx.Conn().PgConn().Exec(ctx, sql+"; "+s.observation(c.Log.Topic).renew()).Close()
		})
	})
}

func (l *layout) loadWanted(ctx context.Context, tx pgx.Tx, r tablehooks.Replacement[viewRecord]) error {
	conn := tx.Conn().PgConn()
	create := fmt.Sprintf("SET LOCAL statement_timeout = 0; SET LOCAL extra_float_digits = 3; "+
		"CREATE TEMP TABLE %s ON COMMIT DROP AS SELECT %s FROM %s AS t WITH NO DATA", wantedRows, l.columnsOf("t"), l.table.name.quoted())
	if err := conn.Exec(ctx, create).Close(); err != nil {
		return err
	}
	insert := "INSERT INTO " + wantedRows + " SELECT " + l.values() + " FROM " + source(1, len(l.fields))
	return r.Batches(func(records []viewRecord) error {
		b := newBatch(l, tx.Conn().TypeMap(), len(records))
		for _, record := range records {
			if err := b.add(reflect.ValueOf(record.Value), false); err != nil {
				return stream.Permanent(err)
			}
		}
		arrays := b.encoder.columns(b.rows(), len(l.fields))
		return conn.ExecParams(ctx, insert, arrays, arrayTypes(l.fields), []int16{pgtype.BinaryFormatCode}, nil).Read().Err
	})
}

func (l *layout) deleteUnwanted() string {
	return fmt.Sprintf("DELETE FROM %s AS t WHERE NOT EXISTS (SELECT FROM %s AS w WHERE %s)", l.table.name.quoted(), wantedRows, l.sameKey())
}

// upsertWanted compares rows as text, because 1.0 equals 1.00, and json has no equality.
func (l *layout) upsertWanted() string {
	differing := fmt.Sprintf("SELECT * FROM %s AS w WHERE NOT EXISTS (SELECT FROM %s AS t WHERE %s AND ROW(%s)::text = ROW(%s)::text)",
		wantedRows, l.table.name.quoted(), l.sameKey(), l.columnsOf("t"), l.columnsOf("w"))
	if !l.ordering.rows || !l.canReinsert() {
		return l.insert(differing)
	}
	with, insert := l.reinsert(l.sameKey())
	return "WITH wanted AS (" + differing + "), " + with + " " + insert
}

// sameKey compares arrays, in which NULLs are equal. IS NOT DISTINCT FROM would allow neither a hash join nor a merge join.
func (l *layout) sameKey() string {
	var all []string
	for _, f := range l.fields[:l.key] {
		all = append(all, fmt.Sprintf("ARRAY[t.%s] = ARRAY[w.%[1]s]", quoted(f.column.Name)))
	}
	return strings.Join(all, " AND ")
}

func (l *layout) columnsOf(alias string) string {
	var all []string
	for _, f := range l.fields {
		all = append(all, alias+"."+quoted(f.column.Name))
	}
	return strings.Join(all, ", ")
}
