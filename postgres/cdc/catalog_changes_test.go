package cdc

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var partitionedT = []string{"CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id)", "CREATE TABLE t1 PARTITION OF t DEFAULT"}

func TestTableThatLeavesAndReturnsUnnoticedIsCopied(t *testing.T) {
	for name, c := range map[string]struct{ setup, absence []string }{
		"detached": {append(partitionedT, publishT),
			[]string{"ALTER TABLE t DETACH PARTITION t1", "INSERT INTO t1 VALUES (1, 1)", "ALTER TABLE t ATTACH PARTITION t1 DEFAULT"}},
		"unlogged": {[]string{simpleTable, "CREATE PUBLICATION pub FOR ALL TABLES"},
			[]string{"ALTER TABLE t SET UNLOGGED", "INSERT INTO t VALUES (1, 1)", "ALTER TABLE t SET LOGGED"}},
		"other schema": {[]string{simpleTable, "CREATE SCHEMA away", "CREATE PUBLICATION pub FOR TABLES IN SCHEMA public"},
			[]string{"ALTER TABLE t SET SCHEMA away", "INSERT INTO away.t VALUES (1, 1)", "ALTER TABLE away.t SET SCHEMA public"}},
	} {
		t.Run(name, func(t *testing.T) {
			p := captureTables(t, c.setup...)
			p.expect()
			p.exec(c.absence...)
			p.expect(`t snapshot 1 {"id":1,"n":1}`)
			require.Contains(t, p.logs.String(), "will be copied again")
			p.exec("VACUUM (FREEZE, ANALYZE) t, pg_inherits, pg_depend", "GRANT SELECT ON t TO PUBLIC", "CREATE INDEX ON t (n)")
			p.expect()
		})
	}
}

func TestKeysWhoseTextChangesAreReplaced(t *testing.T) {
	p := captureTables(t, "CREATE TYPE mood AS ENUM ('ok')", "CREATE TABLE t (i int, s varchar(5), n numeric(5, 1), m mood, "+
		"PRIMARY KEY (i, s, n, m))", "INSERT INTO t VALUES (1, 'a', 2, 'ok')", publishT)
	p.expect(`t snapshot [1,"a",2.0,"ok"] {"i":1,"s":"a","n":2.0,"m":"ok"}`)
	p.exec("ALTER TABLE t ALTER i TYPE bigint, ALTER s TYPE text, ALTER n TYPE numeric(9, 1)", "ALTER TYPE mood ADD VALUE 'bad' BEFORE 'ok'")
	p.expect(`t snapshot [1,"a",2.0,"ok"] {"i":1,"s":"a","n":2.0,"m":"ok"}`)
	p.exec("ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'")
	p.expect(`t snapshot [1,"a",2.0,"fine"] {"i":1,"s":"a","n":2.0,"m":"fine"}`, `t delete [1,"a",2.0,"ok"]`)
	p.with(func(o *Options) { o.AcceptDrift = []string{"t"} }).exec("ALTER TABLE t ALTER n TYPE numeric(9, 2)")
	p.expectStop("key column n", "new topic")
	p.topics["public.t"] = "v2"
	p.expect(`v2 snapshot [1,"a",2.00,"fine"] {"i":1,"s":"a","n":2.00,"m":"fine"}`)
}

func TestShortLivedPartitionIsReportedOnce(t *testing.T) {
	p := captureTables(t, append(partitionedT, "CREATE TABLE ignored (id int)", "CREATE PUBLICATION pub FOR TABLE t, ignored")...)
	p.topics["public.ignored"] = ""
	p.expect()
	p.exec("CREATE TABLE t2 PARTITION OF t FOR VALUES FROM (0) TO (9)", "INSERT INTO t VALUES (1, 1)", "INSERT INTO t VALUES (2, 2)",
		"ALTER TABLE t DETACH PARTITION t2", "INSERT INTO ignored VALUES (1)")
	p.expect()
	p.expect()
	require.Equal(t, 1, strings.Count(p.logs.String(), "its changes are not captured"))
	require.Contains(t, p.logs.String(), "table=public.t2")
}

func TestSwappedTablesDoNotShareATopicUnnoticed(t *testing.T) {
	p := captureTables(t, simpleTable, "CREATE TABLE fresh (LIKE t INCLUDING ALL)", "INSERT INTO t VALUES (1, 1)",
		"CREATE PUBLICATION pub FOR ALL TABLES")
	p.expect(`t snapshot 1 {"id":1,"n":1}`)
	p.exec("ALTER TABLE t RENAME TO retired; ALTER TABLE fresh RENAME TO t", "UPDATE retired SET n = 2", "INSERT INTO t VALUES (5, 5)")
	p.source.session.inspectAt = p.source.session.inspectAt.Add(deadline) // the log is first to show the swap
	require.NoError(t, p.until(func() bool { return len(p.records) > 0 }))
	p.expect(`retired snapshot 1 {"id":1,"n":2}`, `t snapshot 5 {"id":5,"n":5}`, "t delete 1")
}

func TestKeyFollowsItsColumnWhenAnotherTakesItsName(t *testing.T) {
	for name, columns := range map[string]string{
		"first": "id int PRIMARY KEY, junk int", "after a dropped one": "junk int, id int PRIMARY KEY",
	} {
		for _, stopped := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", stopped ", stopped), func(t *testing.T) {
				p := captureTables(t, "CREATE TABLE t ("+columns+")", "ALTER TABLE t REPLICA IDENTITY FULL",
					"INSERT INTO t (id) VALUES (1), (2)", publishT)
				require.NoError(t, p.catchUp())
				if p.take(); stopped {
					p.crash()
				}
				const uuid = "00000000-0000-0000-0000-000000000007"
				p.exec("ALTER TABLE t DROP junk", "ALTER TABLE t RENAME id TO legacy_id", "ALTER TABLE t ADD id uuid",
					"UPDATE t SET id = '"+uuid+"' WHERE legacy_id = 1", "DELETE FROM t WHERE legacy_id = 2")
				p.expect(`t update 1 {"legacy_id":1,"id":"`+uuid+`"}`, "t delete 2", `t snapshot 1 {"legacy_id":1,"id":"`+uuid+`"}`)
			})
		}
	}
}

func TestPublicationThatWasRenamedAndRenamedBackStopsTheSource(t *testing.T) {
	p := captureTables(t, simpleTable, publishT)
	p.expect()
	const rename, renameBack = "ALTER PUBLICATION pub RENAME TO other", "ALTER PUBLICATION other RENAME TO pub"
	p.exec(rename)
	p.expectStop("rename it back")
	p.exec(renameBack, "INSERT INTO t VALUES (1, 1)")
	p.expect(`t insert 1 {"id":1,"n":1}`)

	p.crash()
	p.exec(rename, "INSERT INTO t VALUES (2, 2)", renameBack, "INSERT INTO t VALUES (3, 3)")
	p.expectStop("the publication did not exist then", "drop the slot")
	require.Empty(t, p.take())
	p.release()
	p.exec("SELECT pg_drop_replication_slot(" + quoteLiteral(p.source.slot) + ")")
	p.position = nil
	p.expect(`t snapshot 1 {"id":1,"n":1}`, `t snapshot 2 {"id":2,"n":2}`, `t snapshot 3 {"id":3,"n":3}`)
}

func TestChangesBeforeADetachReachTheOldTopic(t *testing.T) {
	p := captureTables(t, append(partitionedT, "INSERT INTO t VALUES (1, 1), (2, 2)", "CREATE PUBLICATION pub FOR ALL TABLES")...)
	p.expect(`t snapshot 1 {"id":1,"n":1}`, `t snapshot 2 {"id":2,"n":2}`)
	p.crash()
	p.missing["t1"] = true
	p.exec("DELETE FROM t", "ALTER TABLE t DETACH PARTITION t1", "INSERT INTO t1 VALUES (3, 3)")
	p.expect("t delete 1", "t delete 2")
	p.expectProblem("public.t1", "create the topic")
	p.missing["t1"] = false
	p.expect(`t1 snapshot 3 {"id":3,"n":3}`)
}

func TestRenamedEnumLabelCopiesTheTableAgain(t *testing.T) {
	for column, value := range map[string]string{"mood": `"%s"`, "moods": `["%s"]`} {
		p := captureTables(t, "CREATE TYPE mood AS ENUM ('ok')", "CREATE DOMAIN moods AS mood[]",
			"CREATE TABLE t (id int PRIMARY KEY, m "+column+")", "ALTER TABLE t REPLICA IDENTITY FULL",
			"INSERT INTO t VALUES (1, '"+map[string]string{"mood": "ok", "moods": "{ok}"}[column]+"')", publishT)
		row := `t snapshot 1 {"id":1,"m":` + value + "}"
		p.expect(fmt.Sprintf(row, "ok"))
		p.exec("ALTER TYPE mood ADD VALUE 'bad' BEFORE 'ok'")
		p.expect()
		p.crash()
		p.exec("ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'")
		p.expect(fmt.Sprintf(row, "fine"))
	}
}

func TestValuesThatChangeWithoutTheLogAreCopied(t *testing.T) {
	p := captureTables(t, simpleTable, "INSERT INTO t VALUES (1, 1)", publishT)
	p.expect(`t snapshot 1 {"id":1,"n":1}`)
	p.exec("VACUUM FULL t")
	p.expect()
	require.NotContains(t, p.logs.String(), columnsChanged)
	p.exec("ALTER TABLE t ALTER n TYPE int USING 100 * n")
	p.expect(`t snapshot 1 {"id":1,"n":100}`)
	require.Contains(t, p.logs.String(), columnsChanged)
	p.exec("ALTER PUBLICATION pub DROP TABLE t; ALTER PUBLICATION pub ADD TABLE t")
	p.expect(`t snapshot 1 {"id":1,"n":100}`)
}
