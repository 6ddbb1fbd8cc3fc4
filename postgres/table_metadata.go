package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/stream"
)

// table is a table definition read from the system catalog.
type table struct {
	name    tableName
	columns []column
	uniques []unique
}

// column is one column of a table.
type column struct {
	Name      string
	Type      string // SQL name without a length, because a cast to varchar(5) would truncate silently
	OID       uint32 // type OID, or the base type's for a domain
	Array     uint32 // OID of the array type, or 0
	Category  string // as pg_type.typcategory
	Required  bool   // not null, and without a default
	Generated bool   // GENERATED ALWAYS
}

// unique is a unique index that can serve as an ON CONFLICT target.
type unique struct {
	Primary bool
	Columns []string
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

const columnsOf = `
SELECT a.attname AS name, format_type(b.oid, -1) AS type, b.oid, b.typarray AS array, b.typcategory::text AS category,
  a.attnotnull AND NOT a.atthasdef AND a.attidentity = '' AS required, a.attgenerated <> '' OR a.attidentity = 'a' AS generated
FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
  JOIN pg_type b ON b.oid = CASE t.typtype WHEN 'd' THEN t.typbasetype ELSE t.oid END
WHERE a.attrelid = $1 AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`

const uniquesOf = `
SELECT i.indisprimary AS primary, ARRAY(
  SELECT a.attname::text FROM unnest(i.indkey::int2[]) WITH ORDINALITY k(attnum, place)
  JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.attnum WHERE k.place <= i.indnkeyatts ORDER BY k.place) AS columns
FROM pg_index i
WHERE i.indrelid = $1 AND i.indisunique AND i.indimmediate AND i.indisvalid AND i.indpred IS NULL AND i.indexprs IS NULL
ORDER BY i.indisprimary DESC, i.indexrelid`

// readTable reads a table's definition and checks that the user has the given privileges on it.
func readTable(ctx context.Context, conn *pgx.Conn, name tableName, privileges ...string) (*table, error) {
	var id *uint32
	var path string
	err := conn.QueryRow(ctx, "SELECT to_regclass($1)::oid, current_setting('search_path')", name.quoted()).Scan(&id, &path)
	if err != nil {
		return nil, classifyCheckError(err)
	}
	if id == nil {
		return nil, stream.Permanent(fmt.Errorf("table %s does not exist (search_path is %s)", name, path))
	}
	var kind string
	var missing []string
	err = conn.QueryRow(ctx, `SELECT relkind::text, ARRAY(SELECT r FROM unnest($2::text[]) r WHERE NOT CASE r
		WHEN 'DELETE' THEN has_table_privilege(oid, r) ELSE has_any_column_privilege(oid, r) END)
		FROM pg_class WHERE oid = $1`, *id, privileges).Scan(&kind, &missing)
	switch {
	case err != nil:
		return nil, classifyCheckError(err)
	case kind != "r" && kind != "p":
		return nil, stream.Permanent(fmt.Errorf("%s is not a table", name))
	case len(missing) > 0:
		return nil, stream.Permanent(fmt.Errorf("user %s lacks privileges %s on table %s",
			conn.Config().User, strings.Join(missing, ", "), name))
	}
	t := &table{name: name}
	if t.columns, err = collect[column](ctx, conn, columnsOf, *id); err != nil {
		return nil, err
	}
	t.uniques, err = collect[unique](ctx, conn, uniquesOf, *id)
	return t, err
}

func collect[T any](ctx context.Context, conn *pgx.Conn, sql string, args ...any) ([]T, error) {
	rows, err := conn.Query(ctx, sql, args...)
	if err != nil {
		return nil, classifyCheckError(err)
	}
	all, err := pgx.CollectRows(rows, pgx.RowToStructByName[T])
	return all, classifyCheckError(err)
}
