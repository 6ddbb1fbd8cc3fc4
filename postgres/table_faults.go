package postgres

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// classify is like classifyWriteError, but uses the table's definition to recognize more faults of the table: those of
// columns that the server fills in, which no record can have caused.
func (l *layout) classify(ctx context.Context, conn *pgx.Conn, err error) error {
	e := serverError(err)
	if e == nil {
		return err
	}
	t, detailed := l.table, &detailedError{err}
	switch {
	case isPolicyViolation(e) && len(t.MissingPolicies) > 0 && t.MissingPolicies[0] != "DELETE":
		return fmt.Errorf("%w; %w", detailed, t.missingPolicyError(t.MissingPolicies[0]))
	case e.Code == notNullViolation && !t.Triggers && l.isDefaulted(e.ColumnName):
		return fmt.Errorf("%w; the column's default is null: set another with ALTER TABLE %s ALTER COLUMN %s SET DEFAULT ...",
			detailed, t.name.quoted(), quoted(e.ColumnName))
	case e.Code == uniqueViolation || e.Code == numericOutOfRange:
		sequences, readErr := l.readSequences(ctx, conn)
		if readErr != nil {
			return fmt.Errorf("%w; cannot tell whether a sequence caused this: %v", detailed, readErr)
		}
		for _, s := range sequences {
			if exhausted := s.checkRoom(t); exhausted != nil {
				return fmt.Errorf("%w; %w", detailed, exhausted)
			}
			if slices.ContainsFunc(t.uniques, func(u unique) bool {
				return u.Name == e.ConstraintName && u.Plain && slices.Contains(u.Columns, s.Column)
			}) {
				return fmt.Errorf("%w; sequence %s returns values that column %s already holds; advance it with:\n"+
					"SELECT setval(%s, max(%s)) FROM %s;", detailed, s.Name, s.Column, literal(s.Name), quoted(s.Column), t.name.quoted())
			}
		}
	}
	return classifyWriteError(err)
}

// isDefaulted reports whether the table has a column of that name whose value does not depend on the record.
func (l *layout) isDefaulted(name string) bool {
	c := l.table.column(name)
	return c != nil && !c.Computed && !slices.ContainsFunc(l.fields, func(f field) bool { return f.column == c })
}

// sequence supplies the default value of a column.
type sequence struct {
	Column, Name   string // Name is quoted
	Usable, Cycles bool
	Last           *int64 // nil if it is unused or the user may not read it
	Step, Max      int64
}

const sequencesOf = `
WITH used(attnum, id) AS (
  SELECT refobjsubid, objid FROM pg_depend
  WHERE refclassid = 'pg_class'::regclass AND refobjid = $1 AND classid = 'pg_class'::regclass AND deptype = 'i'
  UNION SELECT adnum, refobjid FROM pg_attrdef a JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = a.oid
  WHERE adrelid = $1 AND refclassid = 'pg_class'::regclass)
SELECT attname::text AS column, seqrelid::regclass::text AS name, seqcycle AS cycles, seqincrement AS step, seqmax AS max,
  attidentity <> '' OR has_sequence_privilege(seqrelid, 'USAGE, UPDATE') AS usable,
  CASE WHEN has_sequence_privilege(seqrelid, 'SELECT, USAGE') AND NOT pg_is_in_recovery() THEN pg_sequence_last_value(seqrelid) END AS last
FROM used JOIN pg_sequence ON seqrelid = id JOIN pg_attribute a ON attrelid = $1 AND a.attnum = used.attnum`

// readSequences returns the sequences of the columns that the sink does not write.
func (l *layout) readSequences(ctx context.Context, conn *pgx.Conn) (all []sequence, err error) {
	err = withoutWaiting(ctx, conn, func() error {
		all, err = collect[sequence](ctx, conn, sequencesOf, l.table.OID)
		return err
	})
	return slices.DeleteFunc(all, func(s sequence) bool { return !l.isDefaulted(s.Column) }), err
}

// withoutWaiting calls f in a transaction on conn in which statements fail rather than wait for a lock.
func withoutWaiting(ctx context.Context, conn *pgx.Conn, f func() error) error {
	begin := fmt.Sprintf("BEGIN; SET LOCAL lock_timeout = %d", briefLockTimeout.Milliseconds())
	return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{BeginQuery: begin}, func(pgx.Tx) error { return f() })
}

// checkRoom returns an error if the next value of an ascending sequence exceeds its own limit or that of its column.
func (s sequence) checkRoom(t *table) error {
	limit := int64(math.MaxInt64)
	switch t.column(s.Column).OID {
	case pgtype.Int2OID:
		limit = math.MaxInt16
	case pgtype.Int4OID:
		limit = math.MaxInt32
	}
	if s.Last == nil || s.Step < 0 || s.Cycles && s.Max <= limit || *s.Last <= min(s.Max, limit)-s.Step {
		return nil
	}
	fix := fmt.Sprintf("ALTER SEQUENCE %s NO MAXVALUE;", s.Name)
	if limit < math.MaxInt64 && *s.Last > limit-s.Step {
		fix = fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s TYPE bigint; ALTER SEQUENCE %s AS bigint NO MAXVALUE;",
			t.name.quoted(), quoted(s.Column), s.Name)
	}
	return fmt.Errorf("sequence %s of column %s is exhausted at %d; the table's owner can run:\n%s", s.Name, s.Column, *s.Last, fix)
}
