package postgres

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/data/remedy"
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
		return fmt.Errorf("%w; the column's default is null: set another with ALTER TABLE %s ALTER COLUMN %s SET DEFAULT <value>",
			detailed, t.name.quoted(), quoted(e.ColumnName))
	case e.Code == notNullViolation && t.isSubjectOf(e) && l.isDefaulted(e.ColumnName) && t.column(e.ColumnName).Required:
		return fmt.Errorf("%w; the row type has no field for the column, and no trigger filled it in"+remedy.List(
			"add the field",
			"correct the trigger",
			"set a default",
			"run:\nALTER TABLE %s ALTER COLUMN %s DROP NOT NULL;",
		), detailed, t.name.quoted(), quoted(e.ColumnName))
	case e.Code == uniqueViolation || e.Code == numericOutOfRange:
		sequences, readErr := l.readSequences(ctx, conn)
		if readErr != nil {
			return fmt.Errorf("%w; cannot tell whether a sequence caused this: %v", detailed, readErr)
		}
		for _, s := range sequences {
			if exhausted := s.checkRoom(t); exhausted != nil {
				return fmt.Errorf("%w; %w", detailed, exhausted)
			}
			if s.feeds(t.uniques, e.ConstraintName) {
				return fmt.Errorf("%w; %w", detailed, s.behindError(t.name.quoted()))
			}
		}
	}
	return classifyWriteError(err)
}

// isSubjectOf reports whether a constraint violation concerns the table or one of its partitions.
func (t *table) isSubjectOf(e *pgconn.PgError) bool {
	return slices.Contains(t.Members, e.SchemaName+"."+e.TableName)
}

// isDuplicateElsewhere reports whether err is a duplicate key in another table, such as one that a trigger writes.
func (t *table) isDuplicateElsewhere(err error) bool {
	e := serverError(err)
	return e != nil && e.Code == uniqueViolation && e.TableName != "" && !t.isSubjectOf(e)
}

const rootOf = `
SELECT root::oid AS oid, root::text AS name FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace,
  coalesce(pg_partition_root(c.oid), c.oid::regclass) root WHERE nspname = $1 AND relname = $2`

// classifyDuplicateElsewhere blames a duplicate key in another table on the sequence of a key column, if there is one.
// A trigger may also copy that column from the record. Then the key equals that of earlier, the error of a previous
// attempt with the same records, whereas a sequence returns a new value each time.
func classifyDuplicateElsewhere(ctx context.Context, conn *pgx.Conn, err error, earlier *pgconn.PgError) error {
	e := serverError(err)
	if earlier != nil && e.Detail != "" && e.Detail == earlier.Detail {
		return classifyWriteError(err)
	}
	var behind error
	readErr := withoutWaiting(ctx, conn, func() error {
		root, err := collect[struct {
			OID  uint32
			Name string
		}](ctx, conn, rootOf, e.SchemaName, e.TableName)
		if err != nil || len(root) == 0 {
			return err
		}
		uniques, err := collect[unique](ctx, conn, uniquesOf, root[0].OID)
		if err != nil {
			return err
		}
		sequences, err := collect[sequence](ctx, conn, sequencesOf, root[0].OID)
		if i := slices.IndexFunc(sequences, func(s sequence) bool { return s.feeds(uniques, e.ConstraintName) }); i >= 0 {
			behind = sequences[i].behindError(root[0].Name)
		}
		return err
	})
	switch {
	case readErr != nil:
		return fmt.Errorf("%w; cannot tell whether a sequence caused this: %v", &detailedError{err}, readErr)
	case behind == nil:
		return classifyWriteError(err)
	case e.Detail == "": // the server hides the key
		return fmt.Errorf("%w; the duplicate is not in the sink's own table but in another, such as one that a trigger writes; "+
			"PostgreSQL hides the duplicate value from this user, so the sink cannot tell whether the record or a sequence supplied it; "+
			"if the value comes from the record, grant SELECT on table %s so that the record can be rejected; otherwise %w",
			err, tableName{e.SchemaName, e.TableName}, behind)
	}
	return fmt.Errorf("%w; %w", &detailedError{err}, behind)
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

// feeds reports whether the sequence's column is part of the named unique index.
func (s sequence) feeds(uniques []unique, index string) bool {
	return slices.ContainsFunc(uniques, func(u unique) bool { return u.Name == index && u.Plain && slices.Contains(u.Columns, s.Column) })
}

func (s sequence) behindError(quotedTable string) error {
	return fmt.Errorf("sequence %s returns values that column %s already holds; advance it with:\nSELECT setval(%s, max(%s)) FROM %s;",
		s.Name, s.Column, literal(s.Name), quoted(s.Column), quotedTable)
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
