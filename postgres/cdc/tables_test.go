package cdc

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
)

const (
	simpleTable = "CREATE TABLE t (id int PRIMARY KEY, n int)"
	publishT    = "CREATE PUBLICATION pub FOR TABLE t"

	// largeText does not compress, so it is stored out of line.
	largeText = "(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 400) g)"
)

func TestTablesWritesSnapshotAndThenChangesInCommitOrder(t *testing.T) {
	p := captureTables(t, simpleTable, "INSERT INTO t VALUES (2, 20), (1, 10)", publishT)
	p.expect(`t snapshot 1 {"id":1,"n":10}`, `t snapshot 2 {"id":2,"n":20}`)

	early, err := p.pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = early.Exec(t.Context(), "INSERT INTO t VALUES (3, NULL)")
	require.NoError(t, err)
	p.exec("UPDATE t SET n = 11 WHERE id = 1", "BEGIN; INSERT INTO t VALUES (9, 9); ROLLBACK")
	p.expect(`t update 1 {"id":1,"n":11}`)
	p.crash() // the position is now past the open transaction's first change
	require.NoError(t, early.Commit(t.Context()))
	p.exec("UPDATE t SET id = 4 WHERE id = 2", "DELETE FROM t WHERE id = 1")
	require.NoError(t, p.catchUp())
	last := p.records[len(p.records)-1]
	require.Equal(t, "public.t", string(stream.Headers(last.Headers).Get(TableHeader)))
	require.Equal(t, []string{"true"}, p.query("SELECT ($1::text::pg_lsn < pg_current_wal_lsn() AND $2 BETWEEN pg_postmaster_start_time() "+
		"AND now())::text", string(stream.Headers(last.Headers).Get(LSNHeader)), last.Timestamp))
	p.expect(`t insert 3 {"id":3,"n":null}`, `t delete 2`, `t insert 4 {"id":4,"n":20}`, `t delete 1`)
}

func TestKeys(t *testing.T) {
	p := captureTables(t, `CREATE TABLE pair (a int, "b ""x""" text, n int, PRIMARY KEY ("b ""x""", a) INCLUDE (n))`,
		"CREATE TABLE named (name text PRIMARY KEY)",
		"CREATE TABLE indexed (id int PRIMARY KEY, code int NOT NULL UNIQUE)",
		"ALTER TABLE indexed REPLICA IDENTITY USING INDEX indexed_code_key",
		`INSERT INTO pair VALUES (1, 'x"', 0); INSERT INTO named VALUES (''); INSERT INTO indexed VALUES (1, 7)`,
		"CREATE PUBLICATION pub FOR ALL TABLES")
	require.NoError(t, p.catchUp())
	require.NotNil(t, p.records[1].Key, "an empty key is not a null key")
	p.expect(`pair snapshot ["x\"",1] {"a":1,"b \"x\"":"x\"","n":0}`, `named snapshot  {"name":""}`, `indexed snapshot 7 {"id":1,"code":7}`)
	p.exec("UPDATE pair SET a = 2", "UPDATE named SET name = 'a b'", "UPDATE indexed SET id = 2", "DELETE FROM indexed")
	p.expect(`pair delete ["x\"",1]`, `pair insert ["x\"",2] {"a":2,"b \"x\"":"x\"","n":0}`, `named delete `,
		`named insert a b {"name":"a b"}`, `indexed update 7 {"id":2,"code":7}`, `indexed delete 7`)
}

func TestUnusableTablesAreRejectedWithARemedy(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int, body text)")
	p.expectStop(`publication "pub" does not exist`, "CREATE PUBLICATION")
	p.exec(publishT)
	p.expectStop("public.t has no primary key")
	p.exec("ALTER TABLE t ADD PRIMARY KEY (id) DEFERRABLE")
	p.expectStop("DEFERRABLE")
	p.exec("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)")
	p.expectStop("ALTER TABLE public.t REPLICA IDENTITY FULL;")
	p.exec("ALTER PUBLICATION pub SET TABLE t (body)")
	p.expectStop("lacks a key column")
	require.Empty(t, p.query("SELECT slot_name::text FROM pg_replication_slots WHERE database = current_database()"),
		"a source that cannot start must not retain WAL")
	p.topics["public.t"] = ""
	p.expect()
}

func TestUnchangedToastValues(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, n int, body text)", "ALTER TABLE t REPLICA IDENTITY FULL", publishT)
	p.expect()
	row := func(operation string, id, n int) string {
		return fmt.Sprintf(`t %s %d {"id":%[2]d,"n":%d,"body":"%s"}`, operation, id, n, p.query("SELECT " + largeText)[0])
	}
	p.exec("INSERT INTO t VALUES (1, 0, "+largeText+")", "UPDATE t SET n = 1", "UPDATE t SET id = 2")
	p.expect(row("insert", 1, 0), row("update", 1, 1), "t delete 1", row("insert", 2, 1))

	p.exec("ALTER TABLE t REPLICA IDENTITY DEFAULT", "UPDATE t SET n = 2, id = 3")
	p.expectStop("column body", "REPLICA IDENTITY FULL")
	require.Empty(t, p.take())
	p.exec("ALTER TABLE t REPLICA IDENTITY FULL")
	p.expect("t delete 2", row("snapshot", 3, 2))
}

func TestRowFilterAndColumnList(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, n int, secret text, twice int GENERATED ALWAYS AS (2 * n) STORED)",
		"INSERT INTO t VALUES (1, 1, 's'), (11, 1, 's')", "CREATE PUBLICATION pub FOR TABLE t (id, n) WHERE (id > 10 OR id = 5)")
	p.expect(`t snapshot 11 {"id":11,"n":1}`)
	p.exec("UPDATE t SET n = 2", "UPDATE t SET id = 12 WHERE id = 1", "UPDATE t SET id = 2 WHERE id = 11")
	p.expect(`t update 11 {"id":11,"n":2}`, `t insert 12 {"id":12,"n":2}`, `t delete 11`)

	p.exec("ALTER TABLE t REPLICA IDENTITY FULL", "ALTER PUBLICATION pub SET TABLE t")
	p.expect(`t snapshot 2 {"id":2,"n":2,"secret":"s"}`, `t snapshot 12 {"id":12,"n":2,"secret":"s"}`)
	p.exec("INSERT INTO t VALUES (3, 3, 's')")
	p.expect(`t insert 3 {"id":3,"n":3,"secret":"s"}`)
}

func TestTablesThatJoinAndLeaveThePublication(t *testing.T) {
	p := captureTables(t, simpleTable, "CREATE TABLE late (id int PRIMARY KEY)", "INSERT INTO late VALUES (1), (2)", publishT)
	p.expect()
	p.crash()
	p.exec("ALTER PUBLICATION pub ADD TABLE late", "INSERT INTO late VALUES (3)", "INSERT INTO t VALUES (1, 1)",
		"DELETE FROM late WHERE id = 1")
	p.expect(`t insert 1 {"id":1,"n":1}`, `late snapshot 2 {"id":2}`, `late snapshot 3 {"id":3}`)

	p.crash()
	p.exec("DELETE FROM late WHERE id = 2", "DROP TABLE late")
	p.expect(`late delete 2`)
	require.Contains(t, p.logs.String(), "its rows stay in the topic")

	p.exec("CREATE TABLE later (id int PRIMARY KEY); INSERT INTO later VALUES (1); ALTER PUBLICATION pub ADD TABLE later")
	p.expect(`later snapshot 1 {"id":1}`)
}

func TestSchemaChanges(t *testing.T) {
	p := captureTables(t, simpleTable, "ALTER TABLE t REPLICA IDENTITY FULL", "CREATE DOMAIN score AS int", publishT)
	p.expect()
	p.crash() // the source reads the following with a catalog that has moved on
	p.exec("INSERT INTO t VALUES (1, 1)", "ALTER TABLE t ADD s score", "INSERT INTO t VALUES (2, 2, 2)", "DROP DOMAIN score CASCADE",
		"ALTER TABLE t ALTER n TYPE text", "ALTER TABLE t RENAME id TO key", "UPDATE t SET n = 'x' WHERE key = 1")
	p.expect(`t insert 1 {"id":1,"n":1}`, `t insert 2 {"id":2,"n":2,"s":2}`, `t update 1 {"key":1,"n":"x"}`,
		`t snapshot 1 {"key":1,"n":"x"}`, `t snapshot 2 {"key":2,"n":"2"}`)
	p.exec("ALTER TABLE t RENAME key TO k; DELETE FROM t WHERE k = 2")
	p.expect(`t delete 2`, `t snapshot 1 {"k":1,"n":"x"}`)

	p.exec("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (n)")
	p.expectStop("has changed from (k) to (n)", "new topic")
	p.topics["public.t"] = "v2"
	p.expect(`v2 snapshot x {"k":1,"n":"x"}`)
}

func TestPartitionedTables(t *testing.T) {
	for _, viaRoot := range []bool{false, true} {
		t.Run(fmt.Sprint("via root ", viaRoot), func(t *testing.T) {
			p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id)",
				"CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (10)", "CREATE TABLE t2 PARTITION OF t FOR VALUES FROM (10) TO (20)",
				"INSERT INTO t VALUES (1, 1), (11, 1)", fmt.Sprintf("%s WITH (publish_via_partition_root = %t)", publishT, viaRoot))
			p.expect(`t snapshot 1 {"id":1,"n":1}`, `t snapshot 11 {"id":11,"n":1}`)
			p.exec("UPDATE t SET id = 12 WHERE id = 1", "UPDATE t2 SET n = 2 WHERE id = 11")
			p.expect(`t delete 1`, `t insert 12 {"id":12,"n":1}`, `t update 11 {"id":11,"n":2}`)

			p.exec("CREATE TABLE t3 (id int PRIMARY KEY, n int)", "INSERT INTO t3 VALUES (21, 1)",
				"ALTER TABLE t ATTACH PARTITION t3 FOR VALUES FROM (20) TO (30)")
			if viaRoot {
				p.expect(`t snapshot 11 {"id":11,"n":2}`, `t snapshot 12 {"id":12,"n":1}`, `t snapshot 21 {"id":21,"n":1}`)
			} else {
				p.expect(`t snapshot 21 {"id":21,"n":1}`)
			}
			p.exec("UPDATE t SET n = 3 WHERE id = 21")
			p.expect(`t update 21 {"id":21,"n":3}`)
		})
	}
}

func TestTruncateAndReloadNeedNoStep(t *testing.T) {
	p := captureTables(t, simpleTable, publishT)
	p.expect()
	p.exec("INSERT INTO t VALUES (1, 1)", "INSERT INTO t VALUES (2, 2); TRUNCATE t; INSERT INTO t VALUES (2, 3)")
	p.expect(`t insert 1 {"id":1,"n":1}`, `t insert 2 {"id":2,"n":2}`, `t insert 2 {"id":2,"n":3}`, `t snapshot 2 {"id":2,"n":3}`,
		"t delete 1")
	require.Empty(t, p.problems)

	p.exec("TRUNCATE t; INSERT INTO t VALUES (4, 4)", "ALTER PUBLICATION pub SET (publish = 'insert, update, delete')")
	p.expect(`t insert 4 {"id":4,"n":4}`)
}

func TestOnlyLargeTransactionsAreSplitAndEachPartIsWrittenOnce(t *testing.T) {
	p := captureTables(t, simpleTable, publishT)
	p.source.batchRecords = 10
	p.expect()
	for i := range 6 {
		p.exec(fmt.Sprintf("INSERT INTO t SELECT g, 0 FROM generate_series(%d, %d) g", 7*i, 7*i+6))
	}
	require.NoError(t, p.catchUp())
	for _, size := range p.batches {
		require.Contains(t, []int{7, 14}, size)
	}
	p.take()

	p.exec("INSERT INTO t SELECT g, 0 FROM generate_series(100, 144) g")
	var want []string
	for id := 100; id <= 144; id++ {
		want = append(want, fmt.Sprintf(`t insert %d {"id":%[1]d,"n":0}`, id))
	}
	for n := 10; n <= 40; n += 10 {
		p.untilRecords(n)
		require.Len(t, p.records, n)
		p.crash()
	}
	p.expect(want...)
}

func TestRowLevelSecurityCannotHideRowsFromTheSnapshot(t *testing.T) {
	p := captureTables(t, simpleTable, "INSERT INTO t VALUES (1, 1)", "ALTER TABLE t ENABLE ROW LEVEL SECURITY", publishT)
	role := "reader_" + p.source.slot
	p.exec("CREATE ROLE " + role + " LOGIN")
	p.source.dsn = strings.Replace(p.source.dsn, "user=postgres", "user="+role, 1)
	p.expectStop("REPLICATION attribute")
	p.exec("ALTER ROLE " + role + " REPLICATION")
	p.expectStop("needs SELECT")
	p.exec("GRANT SELECT ON t TO " + role)
	p.expectStop("BYPASSRLS")
	p.exec("ALTER ROLE " + role + " BYPASSRLS")
	p.expect(`t snapshot 1 {"id":1,"n":1}`)
}

func TestLockedTableDoesNotHoldUpTheOthers(t *testing.T) {
	p := captureTables(t, simpleTable, "CREATE TABLE locked (id int PRIMARY KEY) PARTITION BY RANGE (id)",
		"CREATE TABLE locked1 PARTITION OF locked DEFAULT", "CREATE PUBLICATION pub FOR ALL TABLES")
	p.expect()
	p.exec("INSERT INTO t VALUES (1, 1)")
	p.expect(`t insert 1 {"id":1,"n":1}`)
	migration, err := p.pool.Begin(t.Context())
	require.NoError(t, err)
	defer migration.Rollback(t.Context())
	_, err = migration.Exec(t.Context(), "LOCK TABLE locked")
	require.NoError(t, err)
	p.exec("INSERT INTO t VALUES (2, 2)")
	p.expect(`t insert 2 {"id":2,"n":2}`)
}
