package database

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/pgserver"
	"github.com/weirstream/weir/streamsql/internal/bind"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

const (
	localTables = `CREATE TYPE rating AS ENUM ('a', 'B');
		CREATE TABLE t (id int PRIMARY KEY, at timestamptz, day date, local timestamp, city text, code text COLLATE "C", doc jsonb,
			rating rating, prices numeric[], cents numeric(5,2)[], ratings rating[]);
		INSERT INTO t SELECT id, at::timestamptz, at::date, at::timestamp, city, city, jsonb_build_object('city', city, 'at', left(at, 16)),
			rating::rating, prices::numeric[], prices::numeric[], ARRAY[rating::rating]
		FROM (VALUES (1, '2026-02-28 23:40Z', 'MÜNCHEN', 'a', '{1.0}'), (2, '2026-03-28 12:10Z', 'München', 'B', '{1.00}'),
			(3, '2026-01-31 23:40Z', 'aé', 'a', '{2}')) v (id, at, city, rating, prices)`
	localFile = `CREATE TABLE t (id int PRIMARY KEY, at timestamptz, day date, local timestamp, city text, code text, doc jsonb,
		rating text, prices text, cents text, ratings text) WITH (topic = 't', database = 'shop', table = 't');
		CREATE TABLE events (id int, name text, ts timestamptz, WATERMARK FOR ts AS ts) WITH (topic = 'events');
		CREATE MATERIALIZED VIEW v AS `
)

// A localDatabase has the table t.
type localDatabase struct {
	t    *testing.T
	conn *pgx.Conn
}

// newLocalDatabases returns a database with the job's collation and zone, and one with a linguistic collation.
func newLocalDatabases(t *testing.T) (likeJob, linguistic localDatabase) {
	kafkatest.Require(t, pgserver.Missing())
	server, err := pgserver.Launch("timezone='UTC'", "jit=off")
	require.NoError(t, err)
	t.Cleanup(server.Close)
	open := func(name string) localDatabase {
		conn, err := pgx.Connect(t.Context(), server.URL(name))
		require.NoError(t, err)
		return localDatabase{t, conn}
	}
	admin := open("postgres")
	admin.exec("CREATE DATABASE job TEMPLATE template0 LOCALE 'C'")
	admin.exec("CREATE DATABASE linguistic TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de'")
	likeJob, linguistic = open("job"), open("linguistic")
	likeJob.exec(localTables)
	linguistic.exec(localTables)
	return likeJob, linguistic
}

func (db localDatabase) exec(sql string) {
	require.NoError(db.t, db.conn.PgConn().Exec(db.t.Context(), sql).Close(), sql)
}

// rows returns the result of a query with one column, whose instants are printed in UTC.
func (db localDatabase) rows(query string) (text string) {
	db.exec("BEGIN; CREATE TABLE result (x) AS " + query + "; SET LOCAL TIME ZONE 'UTC'")
	const all = `SELECT concat(array_agg(x::text ORDER BY x::text COLLATE "C")) FROM result`
	require.NoError(db.t, db.conn.QueryRow(db.t.Context(), all, pgx.QueryExecModeExec).Scan(&text))
	db.exec("ROLLBACK")
	return text
}

// check returns the refusal of a view, and the error of the check itself.
func (db localDatabase) check(query string, r release) (refusal, _ error) {
	job, err := bind.File("job.sql", localFile+query, bind.Environment{})
	require.NoError(db.t, err, query)
	t := job.Captured[0]
	actual, err := readSourceTable(db.t.Context(), db.conn, t.Captured, "")
	require.NoError(db.t, err)
	actual.published = true
	problems, err := capture{tables: job.Captured}.checkColumns(db.t.Context(), db.conn, map[*plan.Table]sourceTable{t: actual}, r)
	return errors.Join(problems...), err
}

// refusal checks a view that is deployed already.
func (db localDatabase) refusal(query string) error {
	refusal, err := db.check(query, release{})
	require.NoError(db.t, err, query)
	return refusal
}

func asQuery(text string) string {
	if strings.HasPrefix(text, "SELECT") {
		return text
	}
	return "SELECT " + text + " FROM t"
}

func TestSQLIsRefusedExactlyIfTheDatabaseHasAnotherResult(t *testing.T) {
	likeJob, db := newLocalDatabases(t)
	compare := func(t *testing.T, remedy string, texts ...string) {
		for _, text := range texts {
			query := asQuery(text)
			require.NoError(t, likeJob.refusal(query), query)
			if refusal := db.refusal(query); likeJob.rows(query) == db.rows(query) {
				assert.NoError(t, refusal, query)
			} else {
				assert.ErrorContains(t, refusal, remedy, query)
			}
		}
	}
	t.Run("collation", func(t *testing.T) {
		compare(t, `COLLATE "C"`, "city", "city = 'a'", "city LIKE 'M%'", "length(city)", "lower(city)", "upper(btrim(city))",
			"initcap(city || '')", "lower(doc->>'city')", "city ILIKE '%ü%'", "city ~* 'ü'", "city ~ 'M'", `city ~ '^\w+$'`,
			"regexp_replace(city, 'ü', '', 'gi')", "regexp_replace(city, 'i', 'u')", `substring(city FROM '\w+')`,
			"city < 'B'", "min(city)", "min(left(city, 1))", "greatest(city, 'B')", "rating::text < 'B'", "string_agg(city, '' ORDER BY city)",
			"SELECT city FROM t ORDER BY city LIMIT 1", "SELECT count(*) FROM t GROUP BY lower(city)",
			"SELECT lower(value) FROM t, jsonb_each_text(doc)", "SELECT lower(string_agg(city, '' ORDER BY id)) FROM t",
			"lower(code)", "min(btrim(code))", "min(CASE WHEN id > 0 THEN code END)",
			`lower(city COLLATE "C")`, `lower(city) COLLATE "C"`, `lower(btrim(city COLLATE "C"))`, `city < 'B' COLLATE "C"`,
			`min(city COLLATE "C")`, `lower((doc->>'city') COLLATE "C")`, `city COLLATE "C" ILIKE '%ü%'`, `rating::text COLLATE "C" < 'B'`,
			`string_agg(city, '' ORDER BY city COLLATE "C")`, `lower(string_agg(city, '' ORDER BY city COLLATE "C"))`,
			`min(city COLLATE "C") || ' ' || length(min(city))`, `SELECT city FROM t ORDER BY city COLLATE "C" LIMIT 1`,
			`SELECT city COLLATE "C" AS c FROM t ORDER BY city LIMIT 1`, `SELECT min(c) FROM (SELECT city COLLATE "C" AS c FROM t) s`,
			`SELECT city FROM t GROUP BY city ORDER BY city COLLATE "C" LIMIT 1`, `SELECT count(*) FROM t GROUP BY lower(city COLLATE "C")`)
	})
	for _, zone := range []string{"UTC", "Europe/Berlin", "Asia/Kolkata", "Asia/Tokyo"} {
		db.exec(fmt.Sprintf("SET TIME ZONE '%s'", zone))
		t.Run(zone, func(t *testing.T) {
			compare(t, "SET TIME ZONE 'UTC';", "at", "max(at)", "date(at)", "at::text", "concat(at)", "'' || at", "to_jsonb(at)",
				"jsonb_build_object('at', at)", "jsonb_agg(at ORDER BY id)", "string_agg(code, '' ORDER BY at, day)", "to_char(at, 'DD')",
				"at + INTERVAL '1 hour'", "at + INTERVAL '1 day'", "at - INTERVAL '1 month'", "at + id * INTERVAL '1 day'",
				"at + id * INTERVAL '1 hour'", "at - at", "date_trunc('minute', at)", "date_trunc('hour', at)", "date_trunc('day', at)",
				"extract(epoch FROM at)", "extract(minute FROM at)", "date_part('hour', at)", "date_bin('1 day', at, '2026-01-01 00:00Z')",
				"date_bin('1 day', at, '2026-01-01')", "at >= '2026-03-01'", "at >= '2026-03-01 00:00Z'", "at >= DATE '2026-03-01'",
				"at = local", "nullif(local, at)", "local::timestamptz", "TIMESTAMPTZ '2026-03-01'", "(doc->>'at')::timestamptz",
				"date(to_timestamp(extract(epoch FROM at)))", "date(max(at) + INTERVAL '11 hours')", "to_timestamp(day::text, 'YYYY-MM-DD')",
				"to_timestamp(day::text, 'YYYY-MM-DD')::date", "date_trunc('month', day)", "date_trunc('month', day)::date",
				"to_char(day, 'YYYY-MM')", "date_trunc('day', local)", "date(at AT TIME ZONE 'Europe/Berlin')", "local AT TIME ZONE 'UTC'")
		})
	}

	t.Run("the stated zone, and values from Kafka", func(t *testing.T) {
		const month = "SELECT id FROM t WHERE at > now() - INTERVAL '1 month'"
		for _, query := range []string{month, "SELECT date(window_start) FROM tumble(t, at, INTERVAL '1 hour')"} {
			assert.ErrorContains(t, db.refusal(query), "has the time zone Asia/Tokyo", query)
			assert.NoError(t, db.refusal(query+"; SET TIME ZONE 'UTC'"), query)
		}
		assert.NoError(t, db.refusal(strings.Replace(month, "month", "day", 1)))
		assert.NoError(t, db.refusal("SELECT date(ts), lower(name), city FROM events JOIN t USING (id)"))
	})
	t.Run("equality of arrays", func(t *testing.T) {
		for column, isRefused := range map[string]bool{"prices": true, "cents": false, "ratings": false} {
			query, remedy := asQuery("count(DISTINCT "+column+")"), asQuery("count(DISTINCT "+column+"::text)")
			assert.Equal(t, isRefused, db.rows(query) != db.rows(remedy), column)
			assert.Equal(t, isRefused, db.refusal(query) != nil, column)
		}
		assert.ErrorContains(t, db.refusal("SELECT a.id FROM t a JOIN t b USING (prices)"), "write prices::text")
		assert.NoError(t, db.refusal("SELECT a.id FROM t a JOIN t b ON a.prices::text = b.prices::text"))
		assert.NoError(t, db.refusal("SELECT prices::jsonb #>> '{}', count(*) FROM t GROUP BY 1"))
	})
	t.Run("only a new as-of join is refused", func(t *testing.T) {
		const timed = `SELECT 1 FROM t; CREATE TABLE u (id int PRIMARY KEY, at timestamptz, WATERMARK FOR at AS at)
			WITH (topic = 'u', database = 'shop', table = 't'); CREATE MATERIALIZED VIEW w AS SELECT at FROM events e JOIN u`
		check := func(join string, edited ...string) error {
			job, err := bind.File("job.sql", strings.Replace(localFile, "table = 't'", "table = 'other'", 1)+timed+join, bind.Environment{})
			require.NoError(t, err)
			problems, err := (&columnCheck{conn: db.conn, edited: edited}).table(t.Context(), job.Captured[1], false)
			require.NoError(t, err)
			return errors.Join(problems...)
		}
		assert.ErrorContains(t, check(" FOR SYSTEM_TIME AS OF e.ts USING (id)", "w"), "use a plain JOIN")
		assert.NoError(t, check(" FOR SYSTEM_TIME AS OF e.ts USING (id)"))
		assert.NoError(t, check(" USING (id)", "w"))
	})
	t.Run("only a data error means no difference", func(t *testing.T) {
		assert.NoError(t, db.refusal(asQuery("rating = 'none'")))
		db.exec("CREATE SCHEMA hidden; ALTER TYPE rating SET SCHEMA hidden; CREATE ROLE job; SET ROLE job")
		_, err := db.check(asQuery("rating = 'a'"), release{})
		assert.ErrorContains(t, err, "if a privilege is missing, grant it")
		db.exec("RESET ROLE; GRANT USAGE ON SCHEMA hidden TO job; SET ROLE job")
		assert.NoError(t, db.refusal(asQuery("rating = 'a'")))
	})
}
