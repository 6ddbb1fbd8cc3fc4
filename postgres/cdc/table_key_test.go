package cdc

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeyTypeThatIsChangedAndChangedBack(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY)", "CREATE TABLE other (id int PRIMARY KEY)", "INSERT INTO t VALUES (1)",
		"CREATE PUBLICATION pub FOR TABLE t, other")
	p.expect(`t snapshot 1 {"id":1}`)
	p.exec("ALTER TABLE t ALTER id TYPE numeric(10, 2)", "DELETE FROM t")
	p.exec("ALTER TABLE t ALTER id TYPE int")
	p.expect("t delete 1")
	p.exec("ALTER TABLE t ADD n int")
	p.expectWorking()
}

func TestKeyThatIsAddedAgainAfterAnInsert(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY)", "CREATE TABLE other (id int PRIMARY KEY)",
		"CREATE PUBLICATION pub FOR TABLE t, other")
	p.expect()
	p.exec("ALTER TABLE t DROP CONSTRAINT t_pkey", "INSERT INTO t VALUES (1)")
	p.expectProblem("has no primary key", "add one")
	p.exec("ALTER TABLE t ADD PRIMARY KEY (id)")
	require.NoError(t, p.catchUp())
	require.Empty(t, p.problems)
	require.Len(t, p.take(), 1)
}

func TestReplacedKeyColumnAfterARenameOfAQuietTable(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY)", "CREATE TABLE other (id int PRIMARY KEY)", "INSERT INTO t VALUES (1)",
		"CREATE PUBLICATION pub FOR TABLE t, other")
	p.expect(`t snapshot 1 {"id":1}`)
	p.crash()
	p.exec("ALTER TABLE t ADD wide bigint", "UPDATE t SET wide = id",
		"ALTER TABLE t DROP CONSTRAINT t_pkey; ALTER TABLE t RENAME id TO old; ALTER TABLE t RENAME wide TO id; "+
			"ALTER TABLE t ADD PRIMARY KEY (id)",
		"DELETE FROM t")
	require.NoError(t, p.catchUp())
	require.Empty(t, p.problems)
	require.Equal(t, []string{`t update 1 {"id":1,"wide":1}`, "t delete 1"}, p.take())
}

func TestKeyThatIsStoredOutOfLine(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id text PRIMARY KEY, n int); ALTER TABLE t ALTER id SET STORAGE EXTERNAL",
		"INSERT INTO t VALUES (repeat('k', 2500), 0)", "CREATE PUBLICATION pub FOR TABLE t")
	p.untilRecords(1)
	p.exec("UPDATE t SET n = 1", "DELETE FROM t")
	p.untilRecords(3)
	for _, r := range p.records {
		require.Len(t, r.Key, 2500)
	}
	require.Contains(t, string(p.records[1].Value), `kkk","n":1}`)
}

func TestCopyResumesAfterAKeyWithAnEnum(t *testing.T) {
	p := captureTables(t, "CREATE TYPE kind AS ENUM ('z', 'a'); ALTER TYPE kind ADD VALUE 'm' BEFORE 'z'",
		"CREATE TABLE t (k kind, id int, PRIMARY KEY (k, id))",
		"INSERT INTO t SELECT unnest(enum_range(NULL::kind)), n FROM generate_series(1, 10) n",
		"CREATE PUBLICATION pub FOR TABLE t")
	p.source.batchRecords = 7
	for n := 7; n < 30; n += 7 {
		p.untilRecords(n)
		p.crash()
	}
	require.NoError(t, p.catchUp())
	keys := map[string]bool{}
	for _, r := range p.records {
		keys[string(r.Key)] = true
	}
	require.Len(t, keys, 30)
	require.Len(t, p.records, 30)
}

func TestCopyResumesAfterAKeyWithoutOverlaps(t *testing.T) {
	p := captureTables(t)
	if !p.isAtLeast(postgres18) {
		return // see TestOnPostgreSQL18
	}
	p.exec("CREATE EXTENSION btree_gist", "CREATE TABLE t (id int, during int4range, PRIMARY KEY (id, during WITHOUT OVERLAPS))",
		"INSERT INTO t SELECT n % 3, int4range(n, n + 1) FROM generate_series(1, 12) n", publishT)
	p.source.batchRecords = 5
	p.untilRecords(5)
	p.crash()
	p.exec("DELETE FROM t WHERE lower(during) IN (3, 11)")
	p.expectEqual()
	require.Len(t, p.records, 12, "eleven rows and one tombstone")
}
