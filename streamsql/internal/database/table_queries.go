package database

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/streamsql/internal/plan"
)

// Both queries take no lock on the table.
const (
	// withColumns defines named, which is the relation $1.$2, and described, which has the name and the type of each column.
	withColumns = `
WITH RECURSIVE named AS (
  SELECT c.oid, relkind, relispartition FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = $1 AND relname = $2),
typed AS (
  SELECT attnum, attname, atttypid, atttypmod
  FROM pg_attribute JOIN named ON attrelid = named.oid WHERE attnum > 0 AND NOT attisdropped
  UNION ALL SELECT attnum, attname, typbasetype, typtypmod
  FROM typed JOIN pg_type y ON y.oid = atttypid WHERE typtype = 'd'),
described AS (
  SELECT attnum, jsonb_build_object('Name', attname, 'Type', format_type(atttypid, NULL),
      'SQLType', format_type(atttypid, -1), 'Modifier', atttypmod, 'IsArray', typcategory = 'A',
      'IsEnum', typtype = 'e' OR EXISTS (SELECT FROM pg_type e WHERE e.oid = y.typelem AND e.typtype = 'e')) AS fields
  FROM typed JOIN pg_type y ON y.oid = atttypid WHERE typtype <> 'd')`

	// columnTypesQuery also works on the older servers that a sink may have.
	columnTypesQuery = withColumns + ` SELECT json_agg(fields ORDER BY attnum) FROM described`

	sourceTableQuery = withColumns + `,
t AS (SELECT oid FROM named WHERE relkind IN ('r', 'p') AND NOT relispartition),
published AS (
  SELECT c.oid, attnames FROM pg_publication_tables JOIN pg_namespace n ON nspname = schemaname
  JOIN pg_class c ON relnamespace = n.oid AND relname = tablename JOIN t ON t.oid = coalesce(pg_partition_root(c.oid), c.oid)
  WHERE pubname = $3),
unpublished_partitions AS (
  SELECT relid FROM t, pg_partition_tree(t.oid) WHERE isleaf EXCEPT SELECT relid FROM published, pg_partition_tree(published.oid))
SELECT EXISTS (TABLE t), EXISTS (TABLE published) AND NOT EXISTS (TABLE unpublished_partitions),
  (SELECT json_agg(fields || jsonb_build_object('Collation', l.oid::regcollation::text, 'IsDeterministic', collisdeterministic, 'Captured',
      (attgenerated = '' OR current_setting('server_version_num')::int >= 180000)
      AND NOT EXISTS (SELECT FROM published WHERE attname <> ALL (attnames))) ORDER BY attnum)
    FROM described JOIN pg_attribute USING (attnum) JOIN t ON attrelid = t.oid
    LEFT JOIN pg_collation l ON l.oid = attcollation),
  (SELECT ARRAY(SELECT attname::text FROM unnest(indkey::int2[]) WITH ORDINALITY k(attnum, place)
      JOIN pg_attribute a ON attrelid = indrelid AND a.attnum = k.attnum WHERE place <= indnkeyatts ORDER BY place)
    FROM pg_index JOIN t ON indrelid = t.oid WHERE indisprimary OR indisreplident ORDER BY indisreplident DESC LIMIT 1),
  ARRAY(SELECT format('%I.%I', nspname, relname) FROM t, pg_partition_tree(t.oid) JOIN pg_class c ON c.oid = relid
    JOIN pg_namespace n ON n.oid = relnamespace WHERE level > 0 AND relkind = 'r' ORDER BY 1)`
)

func readSourceTable(ctx context.Context, conn *pgx.Conn, name plan.DatabaseTable, publication string) (t sourceTable, err error) {
	row := conn.QueryRow(ctx, sourceTableQuery, name.Schema, name.Name, publication)
	err = row.Scan(&t.exists, &t.published, &t.columns, &t.key, &t.partitions)
	return t, err
}

// describeTable reads only the types of a table's columns. It has a connection of its own, which may pass through a pooler.
func describeTable(ctx context.Context, name plan.DatabaseTable) (t sourceTable, _ error) {
	config, err := configOf(name.Database)
	if err != nil {
		return t, err
	}
	conn, err := pgx.ConnectConfig(ctx, config.ConnConfig)
	if err != nil {
		return t, err
	}
	defer conn.Close(ctx)
	err = conn.QueryRow(ctx, columnTypesQuery, pgx.QueryExecModeExec, name.Schema, name.Name).Scan(&t.columns)
	return t, err
}
