package database

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/streamsql/internal/plan"
)

// catalogVersionQuery returns a text that changes with all that the checks of a start read about the tables $2 in the schemas $1, and the
// publication $3. It locks no table.
const catalogVersionQuery = `
WITH RECURSIVE family(id) AS (
  SELECT c.oid FROM unnest($1::text[], $2::text[]) named(schema, name)
    JOIN pg_namespace n ON nspname = named.schema JOIN pg_class c ON relnamespace = n.oid AND relname = named.name
  UNION SELECT inhrelid FROM family JOIN pg_inherits ON inhparent = id),
publication AS (SELECT oid, xmin AS version FROM pg_publication WHERE pubname = $3),
versions(xid) AS (
  SELECT c.xmin FROM pg_class c JOIN family ON c.oid = id
  UNION ALL SELECT a.xmin FROM pg_attribute a JOIN family ON attrelid = id WHERE attnum > 0
  UNION ALL SELECT y.xmin FROM pg_attribute JOIN family ON attrelid = id JOIN pg_type y ON y.oid = atttypid WHERE attnum > 0
  UNION ALL SELECT i.xmin FROM pg_index i JOIN family ON indrelid = id
  UNION ALL SELECT version FROM publication
  UNION ALL SELECT r.xmin FROM pg_publication_rel r JOIN publication p ON prpubid = p.oid
  UNION ALL SELECT n.xmin FROM pg_publication_namespace n JOIN publication p ON pnpubid = p.oid
  UNION ALL SELECT xmin FROM pg_enum
  UNION ALL SELECT xmin FROM pg_db_role_setting)
SELECT concat_ws('/', count(*), sum(xid::text::bigint), current_setting('TimeZone')) FROM versions`

// A catalogWatch tells when the checks of a capture can have another result.
type catalogWatch struct {
	tables      []*plan.Table
	publication string
	conn        *pgx.Conn // nil until version needs it
}

func (w *catalogWatch) version(ctx context.Context) (version string, _ error) {
	if w.conn == nil {
		config, err := configOf(w.tables[0].Captured.Database)
		if err != nil {
			return "", err
		}
		config.ConnConfig.RuntimeParams["idle_session_timeout"] = "0"
		if w.conn, err = pgx.ConnectConfig(ctx, config.ConnConfig); err != nil {
			return "", err
		}
	}
	var schemas, names []string
	for _, t := range w.tables {
		schemas, names = append(schemas, t.Captured.Schema), append(names, t.Captured.Name)
	}
	if err := w.conn.QueryRow(ctx, catalogVersionQuery, schemas, names, w.publication).Scan(&version); err != nil {
		return "", fmt.Errorf("look for changes of the captured tables' definitions: %w", err)
	}
	return version, nil
}

func (w *catalogWatch) close() {
	if w.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), recheckTimeout)
		defer cancel()
		_ = w.conn.Close(ctx) // the server ends the session either way
		w.conn = nil
	}
}

// familyQuery returns the tables that inherit from table $1.$2, and whether it is a partitioned table in publication $3.
const familyQuery = `
WITH t AS (
  SELECT c.oid, relkind, relnamespace FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = $1 AND relname = $2)
SELECT ARRAY(SELECT format('%I.%I', nspname, relname) FROM t JOIN pg_inherits ON inhparent = t.oid JOIN pg_class c ON c.oid = inhrelid
    JOIN pg_namespace n ON n.oid = c.relnamespace WHERE NOT c.relispartition AND c.relpersistence <> 't' ORDER BY 1),
  EXISTS (SELECT FROM t, pg_publication p WHERE relkind = 'p' AND pubname = $3 AND (puballtables
    OR EXISTS (SELECT FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = t.oid)
    OR EXISTS (SELECT FROM pg_publication_namespace WHERE pnpubid = p.oid AND pnnspid = t.relnamespace)))`

// A family describes the tables whose rows a query of a captured table includes.
type family struct {
	children        []string // by inheritance; quoted
	isPublishedRoot bool     // pg_publication_tables omits it while it has no partitions
}

func readFamily(ctx context.Context, conn *pgx.Conn, name plan.DatabaseTable, publication string) (f family, err error) {
	err = conn.QueryRow(ctx, familyQuery, name.Schema, name.Name, publication).Scan(&f.children, &f.isPublishedRoot)
	return f, err
}

// checkInheritance refuses a table with children. Its primary key does not cover their rows, so one topic cannot hold them.
func (f family) checkInheritance(t *plan.Table) error {
	if len(f.children) == 0 {
		return nil
	}
	var statements []string
	for _, child := range f.children {
		statements = append(statements, fmt.Sprintf("ALTER TABLE %s NO INHERIT %s;", child, qualifiedName(t.Captured)))
	}
	return t.At.Errorf("other tables inherit from %s, and its queries include their rows, which the job cannot capture with it; "+
		"make it a partitioned table, or, if its queries need not include those rows, run: %s", t.Captured, strings.Join(statements, " "))
}
