package commands

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// columnTypes has a type of the database, its declaration in a job, and values. The first is also the constant of comparisons. Where a
// type allows, the values sort differently as text, two are equal but written differently, and the constant is not in its printed form.
var columnTypes = [][]string{
	{"boolean", "boolean", "yes", "f"}, {"smallint", "int", "9", "10"}, {"integer", "int", "9", "10"}, {"bigint", "bigint", "9", "10"},
	{"numeric", "numeric", "9.50", "10"}, {"numeric(12,4)", "numeric(12,4)", "0.0049", "10"},
	{"numeric(12,4)", "numeric(12,2)", "0.0049", "10"},
	{"real", "real", "9.5", "10"}, {"real", "real", "0.1", "10"},
	{"double precision", "float8", "0.1", "1e23"}, {"money", "text", "9.5", "10"},
	{"text", "text", "a", "a ", "B"}, {"varchar(5)", "text", "a", "a ", "B"}, {"name", "text", "a", "B"}, {`"char"`, "text", "a", "B"},
	{"char(9)", "text", "English", "English ", "Thai"}, {"char(3)", "text", "USD", "EUR"}, {"bpchar", "text", "a", "a ", "b"},
	{"code", "text", "a", "b"}, {"citext", "text", "Ann", "ann", "Bob"}, {"rating", "text", "PG", "NC-17", "G"},
	{"bytea", "text", `\x00ff`, "abc"},
	{"date", "date", "2024-02-29", "0044-03-15 BC"}, {"timestamp", "timestamp", "2024-02-29 10:00", "infinity"},
	{"timestamptz", "timestamptz", "2024-02-29 10:00+02", "2024-02-29 09:00Z"}, {"interval", "interval", "1 day", "-1 hour"},
	{"time", "text", "9:00", "10:00:00.5"}, {"time", "text", "09:00:00", "10:00:00.5"}, {"timetz", "text", "09:00:00+00", "10:00+02"},
	{"uuid", "text", "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11", "b0eebc999c0b4ef8bb6d6bb9bd380a11"},
	{"uuid", "text", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "b0eebc999c0b4ef8bb6d6bb9bd380a11"},
	{"inet", "text", "192.0.2.9", "192.0.2.10"}, {"cidr", "text", "192.0.2.8/30", "192.0.2.12/30"},
	{"macaddr", "text", "08:00:2b:01:02:03", "08002B:010204"}, {"bit(2)", "text", "10", "01"}, {"varbit", "text", "10", "011", "1"},
	{"oid", "text", "9", "10"}, {"pg_lsn", "text", "0/9", "0/10"}, {"tsvector", "text", "b a", "c"},
	{"int4range", "text", "[9,10]", "[10,12)"}, {"numrange", "text", "[1.0,2)", "[1.00,2)"},
	{"int4multirange", "text", "{[9,10)}", "{[10,12)}"},
	{"pair", "text", "(9,1.0)", "(9,1.00)", "(10,1)"}, {"int[]", "text", "{9}", "{10,NULL}", "{{1,2},{3,4}}"},
	{"text[]", "text", "{a}", `{"NULL",NULL,"","[1]","b,\"c\\ é"}`, "{}"}, {"numeric[]", "text", "{1.0}", "{1.00}", "{NaN}"},
	{"bytea[]", "text", "{abc}", `{"\\x00ff"}`}, {"jsonb[]", "text", `{"[1]"}`, `{"\"a\"","{\"b\": 1.0}"}`},
	{"timestamptz[]", "text", `{"2024-02-29 10:00+02"}`, "{infinity}"}, {"boolean[]", "text", "{t}", "{f}"},
	{"rating[]", "text", "{G}", "{PG}"},
	{"jsonb", "jsonb", `{"a": 1.0}`, "[1]"}, {"json", "jsonb", `{"a": 1.0}`, "[1]"},
	{"xml", "text", "<a/>", "b"}, {"point", "text", "(1,2)", "(3,4)"},
}

const ownTypes = `CREATE EXTENSION citext; CREATE TYPE rating AS ENUM ('G', 'PG', 'NC-17'); CREATE DOMAIN code AS char(2);
	CREATE TYPE pair AS (a int, b numeric);`

// columnUses are the columns of a view. Each # is a column of the source, and ? its constant.
var columnUses = map[string][]string{
	"compared": {"# = ?", "# < ?", "# IS NULL"},
	"grouped":  {"count(DISTINCT #)", "count(#) FILTER (WHERE # IN (?, ?))"},
	"copied":   {"#"},
}

// A columnUse is one entry of columnUses for one of columnTypes. Each has a source column of its own, so that a refusal identifies it.
type columnUse struct{ column, view, sql, declaration, description string }

// newColumnUses creates the table "source" with a column for each use that the database supports.
func newColumnUses(db *database) (uses []columnUse) {
	for _, c := range columnTypes {
		for _, view := range slices.Sorted(maps.Keys(columnUses)) {
			for _, form := range columnUses[view] {
				u := columnUse{column: fmt.Sprint("c", len(uses)), view: view, declaration: c[1], description: fmt.Sprint(form, " for ", c)}
				u.sql = strings.NewReplacer("#", u.column, "?", "'"+c[2]+"'").Replace(form)
				isPassedOn := form == "#" || form == "# IS NULL"
				if c[1] == "jsonb" && !isPassedOn {
					continue // the compiler rejects it
				}
				values := "(ARRAY['" + strings.Join(c[2:], "', '") + "'])[id]::" + c[0]
				_, err := db.try(fmt.Sprintf("ALTER TABLE source ADD %s %s; UPDATE source SET %[1]s = %[3]s; SELECT %s FROM source",
					u.column, c[0], values, u.sql))
				if err == nil {
					uses = append(uses, u)
				} else {
					require.Regexp(db.t, "42883|0A000", err, u.description) // the type has no such operator, or no such constant
				}
			}
		}
	}
	return uses
}

// jobOf returns a file with the uses, and the queries of its views.
func jobOf(uses []columnUse) (text string, queries map[string]string) {
	text, queries = "SET application_name = 'uses'; CREATE TABLE source (id int PRIMARY KEY", map[string]string{}
	for _, u := range uses {
		text += ", " + u.column + " " + u.declaration
		queries[u.view] += ", " + u.sql + " AS " + u.column
	}
	text += ") WITH (topic = 'uses-source', database = 'shop', table = 'source', exclude = '');"
	for view, columns := range queries {
		if queries[view] = "SELECT id" + columns + " FROM source"; view == "grouped" {
			queries[view] = "SELECT id / 10 AS id" + columns + " FROM source GROUP BY 1"
		}
		text += fmt.Sprintf("\nCREATE MATERIALIZED VIEW %s WITH (database = 'shop', table = '%[1]s') AS %s;", view, queries[view])
	}
	return text, queries
}

// The test captures about 45 types of PostgreSQL, compares and groups each, and writes it to a column of its type. Every use that the
// start accepts must have the result that the database computes.
func TestEachColumnTypeEqualsTheDatabaseOrIsRefused(t *testing.T) {
	db := newDatabase(t, ownTypes+`CREATE TABLE source (id int PRIMARY KEY); INSERT INTO source SELECT generate_series(1, 4);
		ALTER TABLE source REPLICA IDENTITY FULL; CREATE PUBLICATION uses_shop FOR TABLE source`)
	uses := newColumnUses(db)
	text, _ := jobOf(uses)
	refusal := db.refusal(write(t, "uses.sql", text))
	var accepted []columnUse
	for _, u := range uses {
		if !strings.Contains(refusal, "column "+u.column+" of public.source, which has type") {
			accepted = append(accepted, u)
			continue
		}
		t.Log("refused:", u.description)
		if !strings.Contains(u.description, "numeric(12,2)") {
			assert.False(t, u.view == "copied" || strings.HasSuffix(u.sql, "IS NULL"), "%s only passes the column on", u.description)
		}
	}
	meetsArrayConstant := func(u columnUse) bool {
		return strings.Contains(u.description, "[] text") && strings.Contains(u.sql, "'{")
	}
	assert.False(t, slices.ContainsFunc(accepted, meetsArrayConstant), "the job reads an array as JSON")
	assert.Greater(t, len(accepted), len(slices.DeleteFunc(slices.Clone(uses), meetsArrayConstant))*3/4)

	text, queries := jobOf(accepted)
	db.exec("CREATE TABLE copied AS " + queries["copied"] + " WITH NO DATA; ALTER TABLE copied ADD PRIMARY KEY (id)")
	job := db.start(write(t, "uses.sql", text))
	for _, change := range []string{"SELECT 1", "UPDATE source SET id = id + 10 WHERE id > 1"} {
		db.exec(change)
		for view, query := range queries {
			db.await(job, "TABLE "+view, query)
		}
	}
}

func TestArrayColumnOfASinkIsRefused(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE source (id int PRIMARY KEY, tags text[]); CREATE TABLE copied (LIKE source INCLUDING ALL);
		ALTER TABLE source REPLICA IDENTITY FULL; CREATE PUBLICATION arrays_shop FOR TABLE source`)
	require.Contains(t, db.refusal(write(t, "arrays.sql", `SET application_name = 'arrays';
		CREATE TABLE source (id int PRIMARY KEY, tags jsonb) WITH (topic = 'arrays-source', database = 'shop', table = 'source');
		CREATE MATERIALIZED VIEW copied WITH (database = 'shop', table = 'copied') AS SELECT * FROM source`)), "column tags has type text[]")
}

func TestDeployedJobIsRefusedAfterAMigrationAndWaitsAtARoundedValue(t *testing.T) {
	db := newDatabase(t, ownTypes+`CREATE TABLE film (id int PRIMARY KEY, rating rating, language char(9), rate numeric(12,2), at timestamptz);
		INSERT INTO film VALUES (1, 'G', 'Icelandic', 1, now()), (2, 'PG', 'Icelandic', 2, now());
		ALTER TABLE film REPLICA IDENTITY FULL; CREATE PUBLICATION films_shop FOR TABLE film`)
	const query = "SELECT id, rating, language, rate, (at AT TIME ZONE 'UTC')::date AS day FROM film"
	text := `SET application_name = 'films';
		CREATE TABLE film (id int PRIMARY KEY, rating text, language text, rate numeric(12,2), at timestamptz)
		WITH (topic = 'films-film', database = 'shop', table = 'film');
		CREATE MATERIALIZED VIEW v WITH (database = 'shop', table = 'v') AS ` + query + ";"
	file := func(columns string) string {
		return write(t, "films.sql", strings.Replace(text, "rating, language", columns, 1))
	}
	job := db.start(file("rating, language"))
	db.await(job, "TABLE v", query)
	require.NoError(t, job.Stop(t, syscall.SIGTERM))

	const tests = "CASE WHEN rating <= 'PG' AND language <> 'Thai' THEN rating END AS rating, language"
	const causes = "(?s)another order than its values.*trailing spaces"
	require.Regexp(t, causes, db.refusal(file(tests)), "an edit")
	db.exec("ALTER TABLE film ALTER rating TYPE text, ALTER language TYPE text") // the edit is accepted for these types
	text += "CALL backfill('v', 1);"
	job = db.start(file(tests), "--deploy", t.TempDir())
	job.AwaitOutput(t, &job.Err, `msg="task (runs|started)"`)
	db.exec("INSERT INTO film VALUES (4, 'G', 'Icelandic', 4, now())")
	db.await(job, "SELECT id FROM v", "SELECT id FROM film")
	require.NoError(t, job.Stop(t, syscall.SIGTERM))
	db.exec("ALTER TABLE film ALTER rating TYPE rating USING rating::rating, ALTER language TYPE char(9)")
	require.Regexp(t, causes, db.refusal(file(tests)), "a deployed view")

	text += "CALL backfill('v', 2);"
	remedied := file(strings.NewReplacer("rating <=", "rating::text <=", "language <>", "rtrim(language) <>").Replace(tests))
	job = db.start(remedied, "--deploy", t.TempDir())
	db.exec("INSERT INTO film VALUES (3, 'NC-17', 'Tamil', 3, now())")
	db.await(job, "TABLE v", query)

	db.exec("ALTER TABLE film ALTER rate TYPE numeric; ALTER TABLE v ALTER rate TYPE numeric(12,4); UPDATE film SET rate = 0.0049")
	const rounds = `numeric\(12,2\) rounds its values; declare it as numeric`
	db.awaitReadiness(job, rounds)
	require.NoError(t, job.Stop(t, syscall.SIGTERM))
	job = db.start(remedied)
	db.awaitReadiness(job, rounds)
	require.Equal(t, "0", db.exec("SELECT count(*) FROM v WHERE rate = 0"))
	require.NoError(t, job.Stop(t, syscall.SIGTERM))
	text = strings.Replace(text, "numeric(12,2)", "numeric", 1)
	text += printedCall.FindString(db.run(1, "plan", file("rating, language")))
	job = db.start(file("rating, language"), "--deploy", t.TempDir())
	db.await(job, "TABLE v", query)
}
