package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/stream"
)

// table is a table definition read from the system catalog. Reading it takes no lock on the table.
type table struct {
	relation
	name    tableName
	columns []column
	uniques []unique
}

// relation holds the properties of a table as a whole. Those that concern writes include its partitions.
type relation struct {
	OID               uint32
	Kind              string // as pg_class.relkind
	Fingerprint       string // see tableName.fingerprint
	Role              string // the current user
	MissingPrivileges []string
	MissingPolicies   []string // commands for which row-level security admits no row at all
	GuardedDeletes    bool     // row-level security may keep a visible row from being deleted
	MayUsePLpgSQL     bool
	Partitions        int
	Members           []string // the table and its partitions, each as schema.name without quotes
	BeforeInsert      bool     // a trigger can fill in columns of a new row
	Triggers          bool     // it has enabled triggers other than those of constraints
	PerStatement      bool     // a trigger, rule or constraint acts once per statement or at its end
	Referenced        bool     // a foreign key refers to it
}

// column is one column of a table.
type column struct {
	dataType
	Name          string
	Required      bool // not null, and without a default
	Computed      bool // GENERATED ALWAYS AS (expression)
	Identity      bool // GENERATED ALWAYS AS IDENTITY
	Deterministic bool // its collation, if any, treats only identical strings as equal
}

// unique is a unique index or an exclusion constraint of a table or one of its partitions.
type unique struct {
	Name        string
	Columns     []string
	Primary     bool
	Plain       bool // it compares whole columns for equality
	Partial     bool // it has a WHERE clause
	Deferrable  bool
	Arbiter     bool // it can serve as the table's ON CONFLICT target
	CoversNulls bool // it has NULLS NOT DISTINCT, or only NOT NULL columns
}

func (t *table) column(name string) *column {
	if i := slices.IndexFunc(t.columns, func(c column) bool { return c.Name == name }); i >= 0 {
		return &t.columns[i]
	}
	return nil
}

// names returns the comma-separated column names, for error messages.
func (t *table) names() string {
	names := make([]string, len(t.columns))
	for i, c := range t.columns {
		names[i] = c.Name
	}
	return strings.Join(names, ", ")
}

// fingerprint returns an SQL expression whose value changes with the table's columns, indexes, triggers and row security.
// It includes xmax, which reveals a change even to a repeatable-read snapshot that was taken before the change.
func (n tableName) fingerprint() string {
	return fmt.Sprintf(`(SELECT concat(count(*), ':', sum(xmin::text::bigint + xmax::text::bigint), row_security_active(%[1]s)) FROM (
	SELECT xmin, xmax FROM pg_catalog.pg_attribute WHERE attrelid = %[1]s AND attnum > 0
	UNION ALL SELECT xmin, xmax FROM pg_catalog.pg_index WHERE indrelid = %[1]s
	UNION ALL SELECT xmin, xmax FROM pg_catalog.pg_trigger WHERE tgrelid = %[1]s
	UNION ALL SELECT xmin, xmax FROM pg_catalog.pg_policy WHERE polrelid = %[1]s) f)`, literal(n.quoted())+"::regclass")
}

// withPartitions defines tree as the table $1 and its partitions. Unlike pg_partition_tree, it locks none of them.
const withPartitions = `
WITH RECURSIVE tree(id) AS (SELECT $1::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id)`

const relationOf = withPartitions + `,
triggers AS (SELECT tgtype FROM pg_trigger JOIN tree ON tgrelid = id WHERE NOT tgisinternal AND tgenabled <> 'D'),
referrers AS (SELECT conrelid FROM pg_constraint JOIN tree ON confrelid = id)
SELECT c.oid, relkind::text AS kind, %s AS fingerprint, current_user::text AS role,
  ARRAY(SELECT p FROM unnest($2::text[]) p WHERE NOT CASE p
    WHEN 'DELETE' THEN has_table_privilege(c.oid, p) ELSE has_any_column_privilege(c.oid, p) END) AS missing_privileges,
  ARRAY(SELECT p FROM unnest($2::text[]) p WHERE row_security_active(c.oid) AND NOT EXISTS (
    SELECT FROM pg_policy, unnest(polroles) r WHERE polrelid = c.oid AND polpermissive
      AND polcmd::text IN ('*', CASE p WHEN 'SELECT' THEN 'r' WHEN 'INSERT' THEN 'a' WHEN 'UPDATE' THEN 'w' ELSE 'd' END)
      AND CASE r WHEN 0 THEN true ELSE pg_has_role(r, 'USAGE') END)) AS missing_policies,
  row_security_active(c.oid) AND EXISTS ( -- a policy FOR ALL treats SELECT and DELETE alike
    SELECT FROM pg_policy WHERE polrelid = c.oid AND polcmd IN ('r', 'd')) AS guarded_deletes,
  EXISTS (SELECT FROM pg_language l WHERE lanname = 'plpgsql' AND has_language_privilege(l.oid, 'USAGE')) AS may_use_plpgsql,
  (SELECT count(*) - 1 FROM tree) AS partitions,
  ARRAY(SELECT nspname || '.' || m.relname FROM tree JOIN pg_class m ON m.oid = id
    JOIN pg_namespace n ON n.oid = m.relnamespace) AS members,
  EXISTS (SELECT FROM triggers WHERE tgtype & 7 = 7) AS before_insert,
  EXISTS (SELECT FROM triggers) AS triggers,
  relhasrules OR EXISTS (SELECT FROM triggers WHERE tgtype & 3 <> 3) -- other than BEFORE ... FOR EACH ROW
    OR EXISTS (SELECT FROM referrers JOIN tree ON conrelid = id) AS per_statement,
  EXISTS (SELECT FROM referrers) AS referenced
FROM pg_class c WHERE c.oid = $1`

const columnsOf = `
SELECT attname::text AS name, atttypid AS type, atttypmod AS modifier, attnotnull AND NOT atthasdef AND attidentity = '' AS required,
  attgenerated <> '' AS computed, attidentity = 'a' AS identity, collisdeterministic IS NOT FALSE AS deterministic
FROM pg_attribute LEFT JOIN pg_collation c ON c.oid = attcollation
WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped ORDER BY attnum`

const uniquesOf = withPartitions + `
SELECT c.relname::text AS name, ARRAY(
    SELECT a.attname::text FROM unnest(indkey::int2[]) WITH ORDINALITY k(attnum, place)
    JOIN pg_attribute a ON a.attrelid = indrelid AND a.attnum = k.attnum WHERE k.place <= indnkeyatts ORDER BY k.place) AS columns,
  indisprimary AND id = $1 AS primary, indisunique AND indexprs IS NULL AS plain, NOT indimmediate AS deferrable,
  indpred IS NOT NULL AS partial,
  to_jsonb(pg_index) @> '{"indnullsnotdistinct": true}' OR NOT EXISTS ( -- PostgreSQL 14 lacks that column
    SELECT FROM pg_attribute WHERE attrelid = indrelid AND attnum = ANY (indkey[:indnkeyatts - 1]) AND NOT attnotnull) AS covers_nulls,
  id = $1 AND indisunique AND indimmediate AND indisvalid AND indpred IS NULL AND indexprs IS NULL AS arbiter
FROM pg_index JOIN tree ON indrelid = id JOIN pg_class c ON c.oid = indexrelid
WHERE indisunique OR indisexclusion ORDER BY indisprimary DESC, indexrelid`

// errNoTable is wrapped by the error of readTable for a missing table.
var errNoTable = errors.New("does not exist")

// readTable reads a table's definition and checks that the user has the given privileges on it.
func readTable(ctx context.Context, conn *pgx.Conn, name tableName, privileges ...string) (*table, error) {
	id, err := findTable(ctx, conn, name)
	if err != nil {
		return nil, err
	}
	// The fingerprint is read first, so that a concurrent change leaves it outdated and is detected by the next write.
	found, err := collect[relation](ctx, conn, strings.Replace(relationOf, "%s", name.fingerprint(), 1), id, privileges)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("table %s was replaced while its definition was being read", name)
	}
	t := &table{relation: found[0], name: name}
	switch {
	case t.Kind != "r" && t.Kind != "p":
		return nil, stream.Permanent(fmt.Errorf("%s is not a table; write to views and foreign tables with postgres.Batch", name))
	case len(t.MissingPrivileges) > 0:
		return nil, stream.Permanent(fmt.Errorf("user %s lacks privileges %s on table %s; %s",
			t.Role, strings.Join(t.MissingPrivileges, ", "), name, t.grantAdvice(t.MissingPrivileges)))
	}
	if t.columns, err = readColumns(ctx, conn, id); err != nil {
		return nil, err
	}
	t.uniques, err = collect[unique](ctx, conn, uniquesOf, id)
	return t, err
}

// findTable returns the OID of a table.
func findTable(ctx context.Context, conn querier, name tableName) (uint32, error) {
	var id *uint32
	var path string
	err := conn.QueryRow(ctx, "SELECT to_regclass($1)::oid, current_setting('search_path')", unprepared, name.quoted()).Scan(&id, &path)
	switch {
	case hasCode(err, insufficientPrivilege) && len(name) > 1:
		var role string
		if err := conn.QueryRow(ctx, "SELECT current_user::text", unprepared).Scan(&role); err != nil {
			return 0, err
		}
		return 0, stream.Permanent(fmt.Errorf("cannot access table %s: %w; the schema's owner can run:\nGRANT USAGE ON SCHEMA %s TO %s;",
			name, err, quoted(name[len(name)-2]), quoted(role)))
	case err != nil:
		return 0, classifyCheckError(err)
	case id == nil:
		return 0, stream.Permanent(fmt.Errorf("table %s %w (search_path is %s)", name, errNoTable, path))
	}
	return *id, nil
}

func readColumns(ctx context.Context, conn *pgx.Conn, table uint32) ([]column, error) {
	attributes, err := collect[struct {
		Name                                        string
		Type                                        uint32
		Modifier                                    int32
		Required, Computed, Identity, Deterministic bool
	}](ctx, conn, columnsOf, table)
	if err != nil {
		return nil, err
	}
	types, err := readTypes(ctx, conn, table)
	if err != nil {
		return nil, err
	}
	columns := make([]column, len(attributes))
	for i, a := range attributes {
		if _, ok := types[a.Type]; !ok {
			return nil, fmt.Errorf("column %s was altered while its definition was being read", a.Name)
		}
		columns[i] = column{*types.resolve(a.Type, a.Modifier), a.Name, a.Required, a.Computed, a.Identity, a.Deterministic}
	}
	return columns, nil
}

func collect[T any](ctx context.Context, conn *pgx.Conn, sql string, args ...any) ([]T, error) {
	rows, err := conn.Query(ctx, sql, append([]any{unprepared}, args...)...)
	if err != nil {
		return nil, classifyCheckError(err)
	}
	all, err := pgx.CollectRows(rows, pgx.RowToStructByName[T])
	return all, classifyCheckError(err)
}
