package postgres

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type entryRow struct {
	Page  string
	Views int64
}

func toEntry(r record) entryRow { return entryRow{r.Key, r.Value} }

// asClerk connects to the database of pool as a role that may only create tables.
func asClerk(t *testing.T, pool *pgxpool.Pool) *pgxpool.Pool {
	execute(t, pool, "DO $$ BEGIN CREATE ROLE clerk LOGIN; EXCEPTION WHEN duplicate_object THEN END $$",
		"GRANT CREATE ON SCHEMA public TO clerk")
	config := pool.Config()
	config.ConnConfig.User = "clerk"
	return pgtest.Connect(t, config)
}

// applyRemedy runs the SQL on the last line of an error message.
func applyRemedy(t *testing.T, pool *pgxpool.Pool, err error) {
	t.Helper()
	execute(t, pool, err.Error()[strings.LastIndex(err.Error(), "\n")+1:])
}

func TestRowLevelSecurityFollowsTheErrorPolicy(t *testing.T) {
	for _, sink := range []func(*DB) stream.Database[string, int64]{
		func(db *DB) stream.Database[string, int64] { return Upsert(db, "t", toEntry) },
		func(db *DB) stream.Database[string, int64] {
			return Batch(db, func(ctx context.Context, tx pgx.Tx, all records) (err error) {
				for i := 0; i < len(all) && err == nil; i++ {
					_, err = tx.Exec(ctx, "INSERT INTO t VALUES ($1, $2)", all[i].Key, all[i].Value)
				}
				return err
			})
		},
	} {
		pool := pgtest.Shared(t).Pool(t, `CREATE TABLE t (page text PRIMARY KEY, views bigint); GRANT ALL ON t TO public;
			ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (page <> 'b')`)
		table := sink(New(asClerk(t, pool)))
		require.NoError(t, table.Check(t.Context()))
		top := stream.New("app")
		top.Stream(numbers, stream.OnError(stream.DeadLetter("dead"))).Into("t", table)
		d := streamtest.New(t, top)
		for _, key := range []string{"a", "b", "c"} {
			d.Send(numbers, key, 1, time.UnixMilli(0))
		}
		d.Finish()
		require.Equal(t, "ac", one[string](t, pool, "SELECT string_agg(page, '' ORDER BY page) FROM t"))
		require.Contains(t, string(d.ReceivedBytes("dead")[0].Headers.Get("weir.dlq.error")), "row-level security")
	}
}

// Each fault arises while the sink is running. The write succeeds once the fault is repaired.
func TestTableFaultsAreNotBlamedOnRecords(t *testing.T) {
	const plain = "CREATE TABLE t (page text PRIMARY KEY, views bigint)"
	const serial = "CREATE TABLE t (page text PRIMARY KEY, views bigint, n serial UNIQUE)"
	const policies = "ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY s ON t FOR SELECT USING (true);"
	pool := pgtest.Shared(t).Pool(t)
	clerk := asClerk(t, pool)
	for _, c := range []struct{ table, fault, want, repair string }{ // without a repair, the error's own statement is run
		{
			plain + " PARTITION BY LIST (page); CREATE TABLE a PARTITION OF t FOR VALUES IN ('a')", "",
			`PARTITION OF "public"."t"`, "CREATE TABLE b PARTITION OF t DEFAULT",
		},
		{serial, "SELECT setval('t_n_seq', 2147483647)", "ALTER SEQUENCE", "ALTER SEQUENCE t_n_seq RESTART 10"},
		{serial, "ALTER SEQUENCE t_n_seq AS bigint; SELECT setval('t_n_seq', 2147483647)", "sequence t_n_seq of column n is exhausted", ""},
		{serial, "INSERT INTO t SELECT n, 0, n FROM generate_series(2, 99) n", "returns values that column n already holds", ""},
		{serial, "ALTER TABLE t ALTER n SET DEFAULT nullif(1, 1)", "the column's default is null", "ALTER TABLE t ALTER n SET DEFAULT 0"},
		{serial, "ALTER TABLE t ALTER n DROP DEFAULT", "is NOT NULL without a default", ""},
		{plain, "ALTER TABLE t DROP views", "has no column for field Views", ""},
		{plain, "ALTER TABLE t RENAME TO u", "does not exist", "ALTER TABLE u RENAME TO t"},
		{plain, "REVOKE INSERT ON t FROM clerk", "lacks privileges INSERT", ""},
		{plain, policies + "CREATE POLICY d ON t FOR DELETE USING (true)", "no INSERT policy", ""},
		{plain, policies + "CREATE POLICY i ON t FOR INSERT WITH CHECK (true)", "no DELETE policy", ""},
		{
			plain, `CREATE FUNCTION again() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO t VALUES (NEW.*); RETURN NEW; END $$;
			CREATE TRIGGER again BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION again()`, "stack depth", "DROP TRIGGER again ON t",
		},
	} {
		execute(t, pool, "DROP TABLE IF EXISTS t", c.table, "GRANT ALL ON t TO clerk; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO clerk")
		db := Upsert(New(clerk), "t", toEntry)
		write(t, db, record{Key: "a"})
		execute(t, pool, c.fault)
		claim, err := db.Claim(t.Context(), stream.Log{})
		require.NoError(t, err)
		batch := records{{Key: "a", Deleted: true}, {Key: "b", Value: 2}}
		err = db.Apply(t.Context(), claim, batch, claim.Position+1)
		require.ErrorContains(t, err, c.want)
		require.False(t, isPermanent(err), err)
		if c.repair == "" {
			applyRemedy(t, pool, err)
		}
		execute(t, pool, c.repair)
		require.NoError(t, db.Apply(t.Context(), claim, batch, claim.Position+1), c.want)
		require.Equal(t, 2, one[int](t, pool, "SELECT views FROM t WHERE page = 'b'"))
	}
}

func TestIsRowError(t *testing.T) {
	for _, e := range []pgconn.PgError{
		{Code: "22012"}, {Code: "23503"}, {Code: "23P01"}, {Code: "44000"}, {Code: "P0002"}, {Code: "38000"},
		{Code: "54000", Routine: "index_form_tuple_context"}, {Code: "54001"}, {Code: "U0001", Routine: "exec_stmt_raise"},
	} {
		require.True(t, isRowError(&e), e.Code)
	}
	for _, e := range []pgconn.PgError{
		{Code: "54000", Routine: "GetNewTransactionId"}, {Code: "54011"}, {Code: "39P01"}, {Code: "38002"}, {Code: "2F005"}, {Code: "27000"},
		{Code: "42501", Routine: "aclcheck_error"}, {Code: "42601", File: "scan.l"}, {Code: "40001", Routine: "exec_stmt_raise"},
		{Code: "53100"}, {Code: "0A000"}, {Code: "XX001"}, {Code: "U0001"},
	} {
		require.False(t, isRowError(&e), e.Code)
	}
}

// The statement in each error repairs the problem.
func TestCheckSuggestsWorkingStatements(t *testing.T) {
	const columns = "CREATE TABLE s.t (page text, views bigint"
	const granted = "; GRANT ALL ON s.t TO clerk;"
	pool := pgtest.Shared(t).Pool(t)
	clerk := asClerk(t, pool)
	for want, setup := range map[string]string{
		"CREATE TABLE":            "ALTER DEFAULT PRIVILEGES IN SCHEMA s GRANT ALL ON TABLES TO clerk",
		"GRANT USAGE ON SCHEMA":   columns + ", UNIQUE (page))" + granted + "REVOKE USAGE ON SCHEMA s FROM clerk",
		"GRANT UPDATE, DELETE":    columns + ", UNIQUE (page)); GRANT SELECT, INSERT ON s.t TO clerk",
		"only some columns":       columns + ", UNIQUE (page)); GRANT SELECT, INSERT (page), UPDATE, DELETE ON s.t TO clerk",
		"GRANT USAGE ON SEQUENCE": columns + ", n serial, UNIQUE (page))" + granted,
		"is exhausted":            columns + ", n smallserial, UNIQUE (page))" + granted + exhaustSequence,
		"ADD COLUMN":              "CREATE TABLE s.t (page text UNIQUE)" + granted,
		"DROP NOT NULL":           columns + ", city text NOT NULL, UNIQUE (page))" + granted,
		"GENERATED BY DEFAULT":    columns + " GENERATED ALWAYS AS IDENTITY, UNIQUE (page))" + granted,
		"CREATE UNIQUE INDEX":     columns + ")" + granted,
		"is deferrable":           columns + ", PRIMARY KEY (page) DEFERRABLE)" + granted,
		"REPLICA IDENTITY":        columns + ", UNIQUE (page))" + granted + "CREATE PUBLICATION p FOR TABLE s.t",
		"has no partitions":       columns + ", UNIQUE (page)) PARTITION BY RANGE (page)" + granted,
		"no INSERT policy": columns + ", UNIQUE (page))" + granted +
			"ALTER TABLE s.t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON s.t FOR SELECT USING (true)",
	} {
		execute(t, pool, "DROP SCHEMA IF EXISTS s CASCADE; CREATE SCHEMA s; GRANT USAGE ON SCHEMA s TO clerk", setup)
		db := Upsert(New(clerk), "s.t", toEntry, Key("page"))
		err := db.Check(t.Context())
		require.ErrorContains(t, err, want)
		require.True(t, isPermanent(err), err)
		applyRemedy(t, pool, err)
		require.NoError(t, try(db, record{Key: "a"}), want)
	}
}

const exhaustSequence = "GRANT USAGE ON s.t_n_seq TO clerk; SELECT setval('s.t_n_seq', 32767)"

func TestCheckReportsUnusableTables(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, `CREATE TABLE t (page text PRIMARY KEY, views bigint); CREATE TABLE other (n int);
		CREATE RULE copy AS ON INSERT TO t DO ALSO INSERT INTO other VALUES (1)`)
	for want, db := range map[string]stream.Database[string, int64]{
		"cannot be used with table that has INSERT or UPDATE rules": Upsert(New(pool), "t", toEntry),
		"lacks the columns or the key of a positions table":         Insert(New(pool, Positions("other")), "t", toEntry),
		"postgres.Key names column id":                              Upsert(New(pool), "t", toEntry, Key("id")),
	} {
		err := db.Check(t.Context())
		require.ErrorContains(t, err, want)
		require.True(t, isPermanent(err), err)
	}
	write(t, Insert(New(pool), "t", toEntry), record{Key: "a"}, record{Key: "b"})
	require.Equal(t, 2, one[int](t, pool, "SELECT count(*) FROM other"))
}
